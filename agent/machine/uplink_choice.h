#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "init/base/clock.h"
#include "init/machine/network/uplink_routes.h"

// Chooses the uplink that a machine uses (decision 0570). Pure.
//
// A probe greets a server over one uplink and changes no route. Traffic moves only to an uplink that has reached a server
// while the one in use has not, so an outage of the servers moves nothing.
//
//   state       event                                      next
//   idle        the servers have been silent for 10 s      checking: probes the uplink in use
//   idle        they are heard, an earlier uplink is due   returning: probes that one
//   checking    the probe passes                           idle, with a pause: the silence is not the uplink's fault
//   checking    it fails                                   searching: probes each other usable uplink, in order
//   searching   a probe passes                             confirming: probes the one in use again
//   searching   all fail                                   idle, with a pause, after fall_back()
//   confirming  the probe passes                           idle: the servers came back between the two probes
//   confirming  it fails                                   idle, on the other uplink
//   returning   its probes have passed for its hold time   idle, on that uplink
//   any other   the servers are heard again                idle
//
// The hold time is a minute. It grows fourfold, up to an hour, each time an uplink fails within an hour of its return.
namespace steppe::machine_api {

enum class ProbeResult : uint8_t {
  kPassed,
  kFailed,
  kNoAddress,  // The servers' names do not resolve over the uplink in use, so there was nothing to probe.
};

class UplinkChoice {
 public:
  struct Sight {
    std::vector<network::UplinkState> uplinks;
    bool hears_servers = false;
    std::optional<ProbeResult> result;  // of the probe that the last step asked for
    MonoTime now;
  };
  struct Probe {
    std::string uplink;
    Duration limit{};
  };

  // Call it about once a second, and after each probe.
  std::optional<Probe> step(const Sight& sight);
  // Is empty until an uplink has been usable.
  const std::string& chosen() const { return chosen_; }

 private:
  enum class State : uint8_t { kIdle, kChecking, kSearching, kConfirming, kReturning };
  struct History {
    Duration hold{};
    bool is_dead = false;  // It failed while another uplink worked, and has kept its carrier since.
    std::optional<MonoTime> usable_since, passes_since, chosen_at;
    MonoTime probe_at;
  };

  void follow(const Sight& sight);
  void move_to(const std::string& name, MonoTime now);
  void leave_for(const std::string& name, MonoTime now);
  std::optional<Probe> begin(const Sight& sight);
  std::optional<Probe> search(const Sight& sight);
  std::optional<Probe> probe(State state, const std::string& name);
  void note_return_probe(const Sight& sight);
  void fall_back(const Sight& sight);

  State state_ = State::kIdle;
  std::string chosen_, candidate_;
  std::map<std::string, History> history_;
  MonoTime search_at_, guess_at_;
  int searches_ = 0, guesses_ = 0;  // since the servers were last heard
  bool lacks_address_ = false;  // in this search
};

}  // namespace steppe::machine_api
