#include "init/sys/kernel/arp_socket.h"

#include <arpa/inet.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "init/base/bytes.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::kernel {
namespace {

sockaddr_ll arp_place(int link) {
  sockaddr_ll place{};
  place.sll_family = AF_PACKET;
  place.sll_protocol = htons(ETH_P_ARP);
  place.sll_ifindex = link;
  return place;
}

}  // namespace

Result<ArpSocket> ArpSocket::open(int link) {
  // Without a protocol it hears nothing before it is bound to its link.
  Fd fd(::socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return Error::from_errno(errno, "make a packet socket");
  sockaddr_ll place = arp_place(link);
  socklen_t size = sizeof place;
  auto* any = reinterpret_cast<sockaddr*>(&place);
  if (::bind(fd.get(), any, size) != 0 || ::getsockname(fd.get(), any, &size) != 0)
    return Error::from_errno(errno, "bind a packet socket");
  if (place.sll_hatype != ARPHRD_ETHER || place.sll_halen != ETH_ALEN)
    return Error(Code::kUnsupported, "the link is no Ethernet");
  return ArpSocket(std::move(fd), link, std::string(reinterpret_cast<const char*>(place.sll_addr), ETH_ALEN));
}

Result<> ArpSocket::probe(const IpAddress& address) {
  ether_arp packet{};
  packet.ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, sizeof packet.arp_tpa, htons(ARPOP_REQUEST)};
  std::memcpy(packet.arp_sha, card_.data(), ETH_ALEN);
  std::memcpy(packet.arp_tpa, address.bytes.data(), sizeof packet.arp_tpa);
  sockaddr_ll all = arp_place(link_);
  all.sll_halen = ETH_ALEN;
  std::memset(all.sll_addr, 0xff, ETH_ALEN);
  if (::sendto(fd_.get(), &packet, sizeof packet, 0, reinterpret_cast<const sockaddr*>(&all), sizeof all) < 0)
    return Error::from_errno(errno, "send an ARP probe");
  return {};
}

Result<ArpSocket::Claim> ArpSocket::next() {
  ether_arp packet{};
  STEPPE_TRY(const size_t size, read_now(fd_.get(), std::as_writable_bytes(std::span(&packet, 1))));
  if (size < sizeof packet || packet.arp_pro != htons(ETH_P_IP) || packet.arp_hln != ETH_ALEN ||
      packet.arp_pln != sizeof packet.arp_spa)
    return Error(Code::kCorrupt, "not ARP of IPv4 over Ethernet");
  Claim claim;
  claim.address.size = sizeof packet.arp_spa;
  std::memcpy(claim.address.bytes.data(), packet.arp_spa, sizeof packet.arp_spa);
  for (const uint8_t& byte : packet.arp_sha)
    claim.card += (claim.card.empty() ? "" : ":") + hex(std::as_bytes(std::span(&byte, 1)));
  return claim;
}

}  // namespace steppe::kernel
