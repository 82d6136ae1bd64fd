#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace steppe::schema {
class AllocatedPortMapping;
class Job;
class NetworkResource;
class TaskGroup;
}  // namespace steppe::schema

// A static port that is mapped into a network namespace belongs to the group's floating address (decision 0590). On the
// node it is a dynamic port, at which checks, services and the ingress reach the allocation. Pure.
namespace steppe::model {

// UPGRADE-FROM(0.3.0): its agents lack this attribute, and would open the dynamic number at the floating address.
inline constexpr const char* kOwnPortsAttribute = "unique.steppe.floating_ports";

// Returns what the group's network block asks of a node, or nothing if that is the block as written.
std::optional<schema::NetworkResource> network_on_node(const schema::Job& job, const schema::TaskGroup& group);

// Returns the number of the group's static port with that label, or 0.
uint16_t static_port_of(const schema::TaskGroup& group, std::string_view label);
// Returns the port's number at the floating address if the node has it under another, or 0.
uint16_t own_number_of(const schema::TaskGroup& group, const schema::AllocatedPortMapping& port);

}  // namespace steppe::model
