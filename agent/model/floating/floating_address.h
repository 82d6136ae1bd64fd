#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/ip_prefix.h"

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// Which addresses may float, and which one a group asks for. Pure.
namespace steppe::model {

// This node attribute lists the subnets on which the node can hold a floating address, separated by commas.
inline constexpr const char* kFloatingSubnetsAttribute = "unique.network.floating_subnets";
inline constexpr const char* kFloatingSubnetsTarget = "${attr.unique.network.floating_subnets}";

// False for loopback, link-local, multicast and other special addresses.
bool may_float(const kernel::IpAddress& address);
// kInvalid says what is wrong with the text.
Result<kernel::IpAddress> parse_floating_address(std::string_view text);

// Returns the group's address in its canonical form, or "" if it has no valid one.
std::string floating_address_of(const schema::TaskGroup& group);
// Returns the addresses of the job's groups that should run, each once.
std::vector<std::string> floating_addresses_of(const schema::Job& job);

kernel::IpAddress first_address(const kernel::IpPrefix& subnet);
kernel::IpAddress last_address(const kernel::IpPrefix& subnet);

}  // namespace steppe::model
