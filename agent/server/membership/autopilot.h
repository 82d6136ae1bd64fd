#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/lib/pace/pace.h"
#include "agent/server/core/servers.h"
#include "init/base/clock.h"

namespace steppe::schema {
class AutopilotConfiguration;
}

// Which server the leader promotes or removes next. Pure: the members' health goes in, one step comes out.
//
//   member                                                             step      reason for the guard
//   unreachable, and a newer server has its address                    remove    the address proves that it is gone
//   unreachable, and a newer non-voter with its name has caught up     remove    names need not be unique
//   non-voter that has kept up for server_stabilization_time           promote   a flapping voter raises the quorum
//     or has caught up, if the quorum stays the same
//     but an automatic server beside the only voter                    wait      two voters stop if either fails
//   voter that is unreachable for as long, if the quorum then shrinks  remove    failure tolerance rises
//   voter that is unreachable for ten minutes, if three voters remain  remove    tolerance is the same without it, and
//     or a machine waits for its place                                           would be higher were it only rebooting
//   non-voter that is unreachable for a minute                         remove
//
// Only unreachable servers are removed, and only healthy ones promoted, so no step lowers the failure tolerance.
namespace steppe::server {

struct AutopilotRules {
  bool cleanup_dead_servers = true;
  Duration last_contact_threshold = std::chrono::milliseconds(200);
  uint64_t max_trailing_logs = 250;
  uint64_t min_quorum = 0;  // dead voters are not removed below this number of voters
  Duration server_stabilization_time = std::chrono::seconds(10);
};

// The configuration that an operator stored, else `configured`.
schema::AutopilotConfiguration autopilot_config(const state::Snapshot& snapshot, const AutopilotRules& configured);
AutopilotRules autopilot_rules(const state::Snapshot& snapshot, const AutopilotRules& configured);

// A server as the leader sees it.
struct MemberHealth {
  ServerInfo server;
  bool voter = false;
  bool healthy = false;  // within last_contact_threshold and max_trailing_logs
  uint64_t last_index = 0;
  Duration last_contact{};
  std::optional<Duration> unreachable_for;  // nullopt: the leader has a connection to it
  std::optional<Duration> stable_for;  // nullopt: it does not keep up with the log
  pace::Readings delays = {};
};

struct AutopilotStep {
  enum class Kind : uint8_t { kPromote, kRemove } kind = Kind::kPromote;
  ServerInfo server;
  std::string why;  // for the log
};

enum class Vacancy : uint8_t { kNobodyWaits, kMachineWaits };  // for a place as a server (server_selection.h)

std::optional<AutopilotStep> next_autopilot_step(const std::vector<MemberHealth>& members, const AutopilotRules& rules,
                                                 Vacancy vacancy);

// How many voters may fail before the quorum is lost.
int64_t failure_tolerance(const std::vector<MemberHealth>& members, size_t voters);

}  // namespace steppe::server
