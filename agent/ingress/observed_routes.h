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
  bool operator==(const IngressFacts&) const = default;
};

// By "IP:PORT": why Caddy cannot connect, or "" if it can, or nothing if its node cannot tell. Others are untried.
using Connections = std::map<std::string, std::optional<std::string>>;

// Returns the job's services for which the ingress takes no route, because it refuses them or their names are taken. A
// route that Caddy has yet to load, or cannot reach, counts as served.
std::set<std::string> unserved_services(const schema::IngressRoutes& row);

// Those of the healthy instances of served routes.
std::set<std::string> addresses_to_try(const std::vector<AskingJob>& jobs, const Rows& rows);

// Refuses the routes that would lead the ingress to a private port of another namespace.
void refuse_foreign_ports(std::vector<AskingJob>& jobs, const IngressFacts& facts);

// Fills in `reach` and `obstacle`, and `bypass` where a login's port should be closed and no filter can close it. What
// `before` says holds while no instance has been tried.
void observe_routes(Rows& rows, const Rows& before, const std::vector<AskingJob>& jobs, const IngressFacts& facts,
                    const Connections& connections);

// For a reply: a route counts as served only if it is reached.
void show_observed_state(schema::IngressRoute& route);

}  // namespace steppe::ingress
