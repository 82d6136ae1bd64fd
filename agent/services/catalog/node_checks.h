#pragma once

#include <string>
#include <string_view>

#include "agent/schema/services.pb.h"

// Checks that are registered at a node through Consul's API, for the node itself or for a job's service. Pure.
namespace steppe::catalog {

// The check that every node has. It passes while the node sends heartbeats.
inline constexpr std::string_view kNodeHealthCheck = "serfHealth";

// The id of the set that stands for a node.
std::string node_set_id(std::string_view node_id);
// The id under which a node reports these checks, as those of one service without a name. That set is not listed: the
// servers show its checks as `node_checks` of the node's own set.
std::string node_checks_id(std::string_view node_id);

// Gives the `consul` provider's instances in `set` the checks of `node` that concern them. May be repeated.
void inherit_checks(const schema::ServiceSet& node, schema::ServiceSet& set);
void drop_inherited_checks(schema::ServiceSet& set);

}  // namespace steppe::catalog
