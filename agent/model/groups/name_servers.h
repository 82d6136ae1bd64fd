#pragma once

#include <string>
#include <vector>

namespace steppe::schema {
class TaskGroup;
}

namespace steppe::model {

// On a project's networks, the node's name server answers here too.
inline constexpr const char* kDockerNameServer = "127.0.0.11";

// The servers that a task lists in `dns_servers` behind that one. The node forwards the group's queries to them. Pure.
std::vector<std::string> upstream_name_servers(const schema::TaskGroup& group);

}  // namespace steppe::model
