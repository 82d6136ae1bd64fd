#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "agent/server/core/core.h"
#include "init/io/stream.h"

namespace steppe::netboot {

// One socket of a card: at kDhcpServerPort or kBootServerPort (dhcp.h).
struct ProxyPort {
  std::unique_ptr<io::DatagramSocket> socket;
  uint16_t number = 0;
  std::string ip;  // the card's
  std::string http_ip;  // where this server has its images
};

// Tells machines what to start, by the settings and rules of the moment, until `stop`. One that is refused, or for
// whose processor there is no image, hears nothing and goes on to its next way to boot.
io::Task<void> answer_boot_requests(server::Core& core, ProxyPort port, std::stop_token stop);

}  // namespace steppe::netboot
