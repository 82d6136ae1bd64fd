#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::io {

// A network card that is up, with one of its IPv4 addresses.
struct Link {
  std::string name, ip;
  friend bool operator==(const Link&, const Link&) = default;
};

// Broadcasts over IPv4, card by card: all that reaches a machine which has no address yet.
class Links {
 public:
  virtual ~Links() = default;
  // Those that can broadcast; one with several addresses comes once for each.
  virtual Result<std::vector<Link>> list() = 0;
  // Gets what comes to `port` (0: any) over this card alone, broadcasts too, and may send to 255.255.255.255. The port
  // is shared with programs that share it, as DHCP servers do.
  virtual Result<std::unique_ptr<DatagramSocket>> bind(const Link& link, uint16_t port) = 0;
};

// Of this machine. `loop` outlives them and their sockets.
std::unique_ptr<Links> make_posix_links(Loop& loop);

}  // namespace steppe::io
