#pragma once

#include <string>
#include <string_view>

#include "agent/schema/node.pb.h"

// Finds a host volume among those that a node offers. Pure.
//
// Namespaces may each have a dynamic volume of one name on a node. The first is offered under that name, as in Nomad, and
// the others under namesake_key(). A volume keeps its key for as long as it is on the node.
namespace steppe::volumes {

// A node has this attribute if its agent keeps such volumes apart.
inline constexpr const char* kNamesakesAttribute = "storage.namesakes";

// The name of a dynamic volume has no slash.
std::string namesake_key(std::string_view space, std::string_view name);
std::string name_in_key(const std::string& key);

// Returns what a job of the namespace means by this name, or null. Without a volume of its own that is another
// namespace's, which only its row tells for an older node.
const schema::ClientHostVolumeConfig* find_offer(const schema::Node& node, std::string_view space,
                                                 const std::string& name);
// The same, but null where the node says that the volume is another namespace's.
const schema::ClientHostVolumeConfig* find_own_offer(const schema::Node& node, std::string_view space,
                                                     const std::string& name);

}  // namespace steppe::volumes
