#pragma once

#include <string>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/rtnetlink.h"

namespace steppe::kernel {

// Asks an Ethernet link who has an IPv4 address, and hears who says so (packet(7)). Needs CAP_NET_RAW. Never blocks.
class ArpSocket {
 public:
  // kUnsupported: the link is no Ethernet.
  static Result<ArpSocket> open(int link);
  int fd() const { return fd_.get(); }

  // A probe names no sender, so no neighbour learns anything by it (RFC 5227 section 2.1.1).
  Result<> probe(const IpAddress& address);

  struct Claim {
    IpAddress address;
    std::string card;  // "02:00:5e:10:00:01"
  };
  // The sender of the next packet that came in. kUnavailable: none waits. kCorrupt: it was about something else.
  Result<Claim> next();

 private:
  ArpSocket(Fd fd, int link, std::string card) : fd_(std::move(fd)), link_(link), card_(std::move(card)) {}

  Fd fd_;
  int link_;
  std::string card_;  // six bytes
};

}  // namespace steppe::kernel
