#include "init/io/multicast.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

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

uint16_t udp_port_of(const sockaddr_storage& address) {
  return ntohs(address.ss_family == AF_INET ? old_ip(address).sin_port : new_ip(address).sin6_port);
}

}  // namespace

MulticastSocket::~MulticastSocket() {
  if (fd_ >= 0) close(fd_);
  for (const auto& [card, socket] : sockets_) close(socket);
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
  out.fd_ = epoll_create1(EPOLL_CLOEXEC);
  if (out.fd_ < 0) return Error::from_errno(errno, "epoll_create1");
  return out;
}

Result<> MulticastSocket::add_socket(unsigned card) {
  const int fd = socket(group_.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return Error::from_errno(errno, "open a UDP socket");

  sockaddr_storage own = group_;
  if (own.ss_family == AF_INET6) reinterpret_cast<sockaddr_in6&>(own).sin6_scope_id = card;
  if (listens_) {
    const int on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
  }

  epoll_event event{.events = EPOLLIN, .data = {.fd = fd}};
  const bool bound = !listens_ || bind(fd, reinterpret_cast<const sockaddr*>(&own), group_size_) == 0;
  if (!bound || epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &event) != 0) {
    const int why = errno;
    close(fd);
    return Error::from_errno(why, "bind UDP port " + std::to_string(udp_port_of(group_)));
  }
  sockets_[card] = fd;
  return {};
}

Result<MulticastSocket> MulticastSocket::ask(std::string_view group, uint16_t port) {
  STEPPE_TRY(MulticastSocket out, open(group, port));
  STEPPE_TRY_VOID(out.add_socket(0));
  return out;
}

Result<MulticastSocket> MulticastSocket::listen(std::string_view group, uint16_t port) {
  STEPPE_TRY(MulticastSocket out, open(group, port));
  out.listens_ = true;
  if (!out.has_socket_per_card()) STEPPE_TRY_VOID(out.add_socket(0));

  out.follow_cards();
  return out;
}

// Joining a second time is an error that nothing follows from.
void MulticastSocket::follow_cards() {
  const std::set<unsigned> present = cards(group_.ss_family);
  std::erase_if(sockets_, [&](const auto& one) {
    const bool gone = one.first != 0 && !present.contains(one.first);
    if (gone) close(one.second);
    return gone;
  });

  for (const unsigned card : present) {
    if (!has_socket_per_card()) {
      const ip_mreqn what{
          .imr_multiaddr = old_ip(group_).sin_addr, .imr_address = {}, .imr_ifindex = static_cast<int>(card)};
      setsockopt(sockets_.at(0), IPPROTO_IP, IP_ADD_MEMBERSHIP, &what, sizeof what);
    } else if (sockets_.contains(card) || add_socket(card).ok()) {
      const ipv6_mreq what{.ipv6mr_multiaddr = new_ip(group_).sin6_addr, .ipv6mr_interface = card};
      setsockopt(sockets_.at(card), IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &what, sizeof what);
    }
  }
}

void MulticastSocket::say(std::string_view packet) const {
  for (const unsigned card : cards(group_.ss_family)) {
    const auto socket = sockets_.find(has_socket_per_card() ? card : 0);
    if (socket == sockets_.end()) continue;

    sockaddr_storage to = group_;
    if (group_.ss_family == AF_INET) {
      const ip_mreqn by{.imr_multiaddr = {}, .imr_address = {}, .imr_ifindex = static_cast<int>(card)};
      setsockopt(socket->second, IPPROTO_IP, IP_MULTICAST_IF, &by, sizeof by);
    } else {
      reinterpret_cast<sockaddr_in6&>(to).sin6_scope_id = card;
    }
    sendto(socket->second, packet.data(), packet.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to),
           group_size_);
  }
}

std::optional<MulticastSocket::Packet> MulticastSocket::take(ByteSpan into) const {
  epoll_event ready{};
  if (epoll_wait(fd_, &ready, 1, 0) != 1) return std::nullopt;

  Packet out{.socket = ready.data.fd, .from_size = sizeof(sockaddr_storage)};
  const ssize_t count =
      recvfrom(out.socket, into.data(), into.size(), 0, reinterpret_cast<sockaddr*>(&out.from), &out.from_size);
  if (count < 0) return std::nullopt;

  out.size = static_cast<size_t>(count);
  out.port = udp_port_of(out.from);
  return out;
}

void MulticastSocket::wait(const std::vector<MulticastSocket>& sockets, Duration most) {
  std::vector<pollfd> waits;
  waits.reserve(sockets.size());
  for (const MulticastSocket& socket : sockets) waits.push_back({.fd = socket.fd(), .events = POLLIN, .revents = 0});
  poll(waits.data(), waits.size(), static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(most).count()));
}

void MulticastSocket::answer(std::string_view packet, const Packet& to) const {
  sendto(to.socket, packet.data(), packet.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to.from),
         to.from_size);
}

}  // namespace steppe::io
