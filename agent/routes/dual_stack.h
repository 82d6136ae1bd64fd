#pragma once

#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "init/base/log.h"
#include "init/io/posix_net.h"
#include "init/sys/device/interfaces.h"

// To Nomad, 0.0.0.0 is every address of both families. A host behind IPv4 NAT often has a public IPv6 address, so a port
// without authentication takes IPv6 peers from nearby only. `::` takes all.
namespace steppe::agent {

enum class Ipv6Peers : uint8_t { kNearby, kAll };

// IPv4, loopback, link-local, unique local, or in a network of one of `interfaces`. Pure.
bool is_nearby(std::string_view ip, const std::vector<device::Interface>& interfaces);

// `below`, but what binds one of `ports` on 0.0.0.0 also binds it on IPv6, where the host has that.
std::unique_ptr<io::Network> with_dual_stack(std::unique_ptr<io::Network> below, std::map<uint16_t, Ipv6Peers> ports,
                                             log::Logger logger);

}  // namespace steppe::agent
