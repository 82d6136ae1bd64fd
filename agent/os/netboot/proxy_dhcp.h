#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "agent/os/netboot/image_files.h"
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

// The ids of the cards that this server has told what to start, the latest last. Only its memory has them.
using StartedCards = std::deque<std::string>;

// Tells machines what to start, by the settings and rules of the moment, until `stop`. One that is refused, or for
// whose processor there is no image, hears nothing and goes on to its next way to boot. The references outlive it.
io::Task<void> answer_boot_requests(server::Core& core, ImageFiles& files, StartedCards& started, ProxyPort port,
                                    std::stop_token stop);

}  // namespace steppe::netboot
