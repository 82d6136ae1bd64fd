#pragma once

#include <optional>
#include <string>

#include "agent/client/network/attachment.h"
#include "drivers/api/container_config.h"

namespace steppe::schema {
class Allocation;
class NetworkResource;
}  // namespace steppe::schema

// Which network namespaces an allocation's job asks for. Pure.
namespace steppe::client {

// The group's network block; null without one.
const schema::NetworkResource* group_network_block(const schema::Allocation& alloc);

// Absent for a group on the host's network. With `any_address`, ports are mapped on every address of the node.
std::optional<network::Spec> group_network_spec(const schema::Allocation& alloc, bool any_address);

// A container's own namespace on the container bridge, with its `ports`, and all ports of its task's own network.
Result<network::Spec> container_network_spec(const schema::Allocation& alloc, const std::string& task,
                                             const drivers::ContainerConfig& config);
std::string container_network_id(const std::string& alloc_id, std::string_view task);

}  // namespace steppe::client
