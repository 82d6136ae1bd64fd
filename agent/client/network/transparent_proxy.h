#pragma once

#include <cstdint>
#include <vector>

#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::network {

// Which TCP connections of a network namespace are redirected to a proxy inside it.
struct Interception {
  // All that come in, but for those to the open ports.
  uint16_t inbound_port = 0;
  std::vector<uint16_t> open_ports = {};

  // Those that go out to `destinations`, but for the excluded ones. The proxy listens on 127.0.0.1.
  uint16_t outbound_port = 0;
  kernel::IpPrefix destinations = {};
  std::vector<uint16_t> excluded_ports = {};
  std::vector<kernel::IpPrefix> excluded_networks = {};
  std::vector<uint32_t> excluded_users = {};
};

// Replaces the namespace's rules in one step. They end with the namespace. Blocks.
Result<> intercept(const kernel::Fd& space, const Interception& rules);

}  // namespace steppe::network
