#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"
#include "init/sys/ports/host_port.h"

// Finds the mapped ports behind which nothing listens.
namespace steppe::client {

struct MappedPort {
  std::string label;
  uint16_t inside = 0;  // where its connections arrive in the namespace
  bool has_to = false;
};

struct SilentPort {
  std::string message;
  uint16_t likely_to = 0;  // 0: nothing suggests one
  bool listens_elsewhere = false;  // so the program is not merely slow to start
};

// Returns the sockets that wait for packets in that network namespace. Blocks.
Result<std::vector<kernel::PortListener>> listeners_in(const kernel::Fd& space);

// Returns nothing if the port has a listener. `all` are the namespace's mapped ports, and `exposed` the image's. Pure.
std::optional<SilentPort> why_silent(const MappedPort& port, const std::vector<MappedPort>& all,
                                     const std::vector<kernel::PortListener>& listeners,
                                     const std::vector<uint16_t>& exposed);

}  // namespace steppe::client
