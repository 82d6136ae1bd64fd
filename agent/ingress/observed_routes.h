#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "agent/ingress/route_table.h"

// Tells whether Caddy reaches a route's instances, and who else does (decisions 0472 and 0473). Pure.
namespace steppe::ingress {

namespace reach_state {
inline constexpr std::string_view kUntried = "untried", kReached = "reached";
// The ingress is down or reaches no healthy instance; none is healthy; the job asks for none.
inline constexpr std::string_view kBlocked = "blocked", kUnhealthy = "unhealthy", kIdle = "idle";
// Those that it connects to give no answer in HTTP; the route's device is not connected.
inline constexpr std::string_view kNoHttp = "no-http", kOffline = "offline";
}  // namespace reach_state

namespace bypass_cause {
inline constexpr std::string_view kPort = "port", kNode = "node", kIngress = "ingress";
}  // namespace bypass_cause

struct IngressFacts {
  std::string node_name;
  std::string outage;  // why it does not answer; empty if it does
  std::string unmarked_node;  // the name of a node all of whose tasks pass for the ingress
  std::string run;  // differs after each start of Caddy
  bool closes_label_ports = false;  // the cluster's setting
  bool relays = false;  // its node can
  bool operator==(const IngressFacts&) const = default;
};

// What the ingress's node has found at one port of an instance.
struct Observation {
  enum class Result : uint8_t { kUnknown, kAnswered, kNoConnection, kNoHttp, kNodeAbsent };

  Result result = Result::kUnknown;  // kUnknown: the node cannot tell
  std::string cause = {};
  std::optional<bool> is_relayed = {};  // by which way a connection was last made
  bool operator==(const Observation&) const = default;
};
// By target_key(). Others are untried.
using Observations = std::map<std::string, Observation>;

struct ProbeTarget {
  std::string address, host, alloc_id;
  uint16_t port = 0;
  bool tries_direct = true, tries_relay = false;
  bool is_quiet = false;  // Once it has answered, nothing is sent to it unless a visitor fails.
  std::optional<Observation> stored = {};  // by an earlier leader, for a quiet one
};

// Returns the job's services for which the ingress takes no route, because it refuses them or their names are taken. A
// route that Caddy has yet to load, or cannot reach, counts as served.
std::set<std::string> unserved_services(const schema::IngressRoutes& row);

// Sets the way of each instance.
void choose_ways(std::vector<AskingJob>& jobs, const Rows& before, const IngressFacts& facts,
                 const Observations& observations);

// Those of the healthy instances of served routes, by target_key().
std::map<std::string, ProbeTarget> targets_to_try(const std::vector<AskingJob>& jobs, const Rows& rows,
                                                  const Rows& before, const IngressFacts& facts);

// Refuses the routes that would lead the ingress to a private port of another namespace.
void refuse_foreign_ports(std::vector<AskingJob>& jobs, const IngressFacts& facts);

// Fills in `reach`, `obstacle` and the relays, and `bypass` where a login's port should be closed and no filter can close it. What
// `before` says holds while no instance has been tried.
void observe_routes(Rows& rows, const Rows& before, const std::vector<AskingJob>& jobs, const IngressFacts& facts,
                    const Observations& observations);

// For a reply: a route counts as served only if an instance has answered.
void show_observed_state(schema::IngressRoute& route);

}  // namespace steppe::ingress
