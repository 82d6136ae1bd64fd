#pragma once

#include <string_view>

namespace steppe::model {

// This node attribute lists the addresses of all of the host's interfaces, separated by commas. The node's networks
// have only those that new ports are placed on.
inline constexpr std::string_view kAddressesAttribute = "unique.network.addresses";

}  // namespace steppe::model
