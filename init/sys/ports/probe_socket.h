#pragma once

#include "init/sys/ports/host_port.h"

namespace steppe::kernel {

// A UDP socket for testing whether IPv4 packets get through. It stays in the network namespace in which it was opened.
class ProbeSocket {
 public:
  // On a port that the kernel chooses, so that no tracked flow of an earlier test decides.
  static Result<ProbeSocket> open(const IpAddress& address = {});

  int fd() const { return socket_.get(); }
  uint16_t port() const { return port_; }
  // Neither blocks. A datagram that cannot be sent is one that does not arrive.
  void send_to(const HostPort& target) const;
  bool receive() const;

 private:
  Fd socket_;
  uint16_t port_ = 0;
};

}  // namespace steppe::kernel
