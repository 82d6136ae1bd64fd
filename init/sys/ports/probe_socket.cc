#include "init/sys/ports/probe_socket.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

namespace steppe::kernel {
namespace {

sockaddr_in socket_address(const HostPort& place) {
  sockaddr_in out{.sin_family = AF_INET, .sin_port = htons(place.port)};
  std::memcpy(&out.sin_addr, place.address.bytes.data(), sizeof out.sin_addr);
  return out;
}

}  // namespace

Result<ProbeSocket> ProbeSocket::open(const IpAddress& address) {
  ProbeSocket out;
  out.socket_ = Fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_in at = socket_address({address, 0});
  socklen_t size = sizeof at;
  if (!out.socket_ || ::bind(out.fd(), reinterpret_cast<sockaddr*>(&at), size) != 0 ||
      ::getsockname(out.fd(), reinterpret_cast<sockaddr*>(&at), &size) != 0) {
    return Error::from_errno(errno, "open a UDP socket");
  }

  out.port_ = ntohs(at.sin_port);
  return out;
}

void ProbeSocket::send_to(const HostPort& target) const {
  const sockaddr_in to = socket_address(target);
  (void)::sendto(fd(), "?", 1, 0, reinterpret_cast<const sockaddr*>(&to), sizeof to);
}

bool ProbeSocket::receive() const {
  char byte = 0;
  return ::recv(fd(), &byte, 1, 0) == 1;
}

}  // namespace steppe::kernel
