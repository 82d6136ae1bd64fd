#pragma once

#include <string>
#include <string_view>

namespace steppe::schema {
class Node;
}

namespace steppe::model {

// A node has this attribute, with the reason, while its own disk does not answer. Nothing new is placed on it.
inline constexpr std::string_view kDiskTroubleAttribute = "steppe.disk.unresponsive";
// The same for a disk that is nearly full. The second is no part of the class, and names the largest users.
inline constexpr std::string_view kDiskFullAttribute = "steppe.disk.full", kDiskUsersAttribute = "unique.storage.full";
// Says why a log receiver keeps failing on the node. It is absent while none does.
inline constexpr const char* kLogTroubleAttribute = "unique.logs.failing";
// A duration: how often an edge node pings, while something on its way to the servers ends idle connections.
inline constexpr const char* kIdlePingAttribute = "unique.link.idle_ping_interval";

// "v1:HASH": equal for nodes that a scheduler may treat alike. Hashes datacenter, class, pool, resources, attributes and
// meta, without what is below `unique.`; not id, name, address, status, drain or indexes. The same on every machine and
// in every release: it is stored.
std::string computed_class(const schema::Node& node);

}  // namespace steppe::model
