#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/os/rollout/rules.h"

// Who fetches a rollout's image from whom, so that it crosses the link to a site once.
namespace steppe::rollout {

// The same text for nodes of one datacenter whose addresses ("IP:PORT") share 24 bits, or 64 of IPv6. Empty: no address.
std::string neighbourhood_of(std::string_view datacenter, std::string_view address);

using Sources = std::map<size_t, std::vector<std::string>>;  // addresses, by member

// For the members whose turn is `beginning`. The neighbours that have the file or are getting it form a binary tree, of
// which only the root asks the servers; a node's other sources stand in for its parent. Nobody is a source of one that
// began before it, so nobody waits for itself.
Sources choose_sources(const std::vector<Member>& members, const std::set<size_t>& beginning);

}  // namespace steppe::rollout
