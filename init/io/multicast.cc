#include "init/io/multicast.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <set>
#include <string>

namespace steppe::io {
namespace {

// Indexes of the cards over which multicast of this family may go.
std::set<unsigned> cards(int family) {
  ifaddrs* all = nullptr;
  std::set<unsigned> out;
  if (getifaddrs(&all) != 0) return out;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next) {
    const bool fits = one->ifa_addr != nullptr && one->ifa_addr->sa_family == family;
    const bool speaks = (one->ifa_flags & (IFF_UP | IFF_MULTICAST | IFF_LOOPBACK)) == (IFF_UP | IFF_MULTICAST);
    if (fits && speaks) out.insert(if_nametoindex(one->ifa_name));
  }
  freeifaddrs(all);
  return out;
}

const sockaddr_in& old_ip(const sockaddr_storage& address) { return reinterpret_cast<const sockaddr_in&>(address); }
const sockaddr_in6& new_ip(const sockaddr_storage& address) { return reinterpret_cast<const sockaddr_in6&>(address); }

template <class T>
T read_as(const cmsghdr* message) {
  T out{};
  std::copy_n(CMSG_DATA(message), sizeof out, reinterpret_cast<unsigned char*>(&out));
  return out;
}

}  // namespace

MulticastSocket::~MulticastSocket() {
  if (fd_ >= 0) close(fd_);
}

Result<MulticastSocket> MulticastSocket::open(std::string_view group, uint16_t port) {
  MulticastSocket out;
  const std::string text(group);
  auto& old_group = reinterpret_cast<sockaddr_in&>(out.group_);
  auto& new_group = reinterpret_cast<sockaddr_in6&>(out.group_);
  if (inet_pton(AF_INET, text.c_str(), &old_group.sin_addr) == 1) {
    old_group.sin_family = AF_INET;
    old_group.sin_port = htons(port);
    out.group_size_ = sizeof old_group;
  } else if (inet_pton(AF_INET6, text.c_str(), &new_group.sin6_addr) == 1) {
    new_group.sin6_family = AF_INET6;
    new_group.sin6_port = htons(port);
    out.group_size_ = sizeof new_group;
  } else {
    return Error(Code::kInvalid, text + " is no IP address");
  }
  out.fd_ = socket(out.group_.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (out.fd_ < 0) return Error::from_errno(errno, "open a UDP socket");
  return out;
}

Result<MulticastSocket> MulticastSocket::ask(std::string_view group, uint16_t port) { return open(group, port); }

Result<MulticastSocket> MulticastSocket::listen(std::string_view group, uint16_t port) {
  STEPPE_TRY(MulticastSocket out, open(group, port));
  const int on = 1, fd = out.fd();
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
  sockaddr_storage any{};
  any.ss_family = out.group_.ss_family;
  if (any.ss_family == AF_INET) {
    setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
    reinterpret_cast<sockaddr_in&>(any).sin_port = htons(port);
  } else {
    setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
    reinterpret_cast<sockaddr_in6&>(any).sin6_port = htons(port);
  }
  if (bind(fd, reinterpret_cast<const sockaddr*>(&any), out.group_size_) != 0)
    return Error::from_errno(errno, "bind UDP port " + std::to_string(port));
  return out;
}

// To join a second time is an error that nothing follows from.
void MulticastSocket::join() {
  for (const unsigned card : cards(group_.ss_family)) {
    if (group_.ss_family == AF_INET) {
      const ip_mreqn what{
          .imr_multiaddr = old_ip(group_).sin_addr, .imr_address = {}, .imr_ifindex = static_cast<int>(card)};
      setsockopt(fd(), IPPROTO_IP, IP_ADD_MEMBERSHIP, &what, sizeof what);
    } else {
      const ipv6_mreq what{.ipv6mr_multiaddr = new_ip(group_).sin6_addr, .ipv6mr_interface = card};
      setsockopt(fd(), IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &what, sizeof what);
    }
  }
}

void MulticastSocket::say(std::string_view packet) const {
  for (const unsigned card : cards(group_.ss_family)) {
    sockaddr_storage to = group_;
    if (group_.ss_family == AF_INET) {
      const ip_mreqn by{.imr_multiaddr = {}, .imr_address = {}, .imr_ifindex = static_cast<int>(card)};
      setsockopt(fd(), IPPROTO_IP, IP_MULTICAST_IF, &by, sizeof by);
    } else {
      reinterpret_cast<sockaddr_in6&>(to).sin6_scope_id = card;
    }
    sendto(fd(), packet.data(), packet.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to), group_size_);
  }
}

std::optional<MulticastSocket::Packet> MulticastSocket::take(ByteSpan into) const {
  Packet out;
  std::array<char, 256> control;
  iovec bytes{into.data(), into.size()};
  msghdr message{};
  message.msg_name = &out.from;
  message.msg_namelen = sizeof out.from;
  message.msg_iov = &bytes;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  ssize_t count = 0;
  do {
    count = recvmsg(fd(), &message, 0);
  } while (count < 0 && errno == EINTR);
  if (count < 0) return std::nullopt;
  out.size = static_cast<size_t>(count);
  out.from_size = message.msg_namelen;
  out.port = ntohs(group_.ss_family == AF_INET ? old_ip(out.from).sin_port : new_ip(out.from).sin6_port);
  for (const cmsghdr* one = CMSG_FIRSTHDR(&message); one != nullptr;
       one = CMSG_NXTHDR(&message, const_cast<cmsghdr*>(one))) {
    if (one->cmsg_level == IPPROTO_IP && one->cmsg_type == IP_PKTINFO)
      out.to_group = read_as<in_pktinfo>(one).ipi_addr.s_addr == old_ip(group_).sin_addr.s_addr;
    if (one->cmsg_level != IPPROTO_IPV6 || one->cmsg_type != IPV6_PKTINFO) continue;
    const auto info = read_as<in6_pktinfo>(one);
    out.to_group = IN6_ARE_ADDR_EQUAL(&info.ipi6_addr, &new_ip(group_).sin6_addr);
  }
  return out;
}

void MulticastSocket::wait(const std::vector<MulticastSocket>& sockets, Duration most) {
  std::vector<pollfd> waits;
  waits.reserve(sockets.size());
  for (const MulticastSocket& socket : sockets) waits.push_back({.fd = socket.fd(), .events = POLLIN, .revents = 0});
  poll(waits.data(), waits.size(), static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(most).count()));
}

void MulticastSocket::answer(std::string_view packet, const Packet& to) const {
  sendto(fd(), packet.data(), packet.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to.from), to.from_size);
}

}  // namespace steppe::io
