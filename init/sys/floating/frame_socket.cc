#include "init/sys/floating/frame_socket.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <netpacket/packet.h>
#include <sys/socket.h>

#include <cerrno>

namespace steppe::kernel {
namespace {

std::vector<sock_filter> filter_for(int link, const FrameChoice& choice) {
  constexpr sock_filter kDrop{BPF_RET | BPF_K, 0, 0, 0};
  std::vector<sock_filter> program{
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, static_cast<uint32_t>(SKF_AD_OFF + SKF_AD_PKTTYPE)},
      {BPF_JMP | BPF_JGE | BPF_K, 0, 1, PACKET_OTHERHOST},
      kDrop,
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, static_cast<uint32_t>(SKF_AD_OFF + SKF_AD_IFINDEX)},
      {BPF_JMP | BPF_JEQ | BPF_K, 1, 0, static_cast<uint32_t>(link)},
      kDrop,
  };

  for (const FrameChoice::Byte& byte : choice.bytes) {
    program.push_back({BPF_LD | BPF_B | BPF_ABS, 0, 0, byte.offset});
    program.push_back({BPF_JMP | BPF_JEQ | BPF_K, 1, 0, byte.value});
    program.push_back(kDrop);
  }
  program.push_back({BPF_RET | BPF_K, 0, 0, UINT32_MAX});
  return program;
}

}  // namespace

Result<Fd> open_frame_socket(int link, const FrameChoice& choice) {
  // Without a protocol it receives nothing before it is bound.
  Fd fd(::socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return Error::from_errno(errno, "make a packet socket");

  std::vector<sock_filter> program = filter_for(link, choice);
  const sock_fprog filter{static_cast<uint16_t>(program.size()), program.data()};
  const int has_header = choice.has_offload_header ? 1 : 0;
  if (::setsockopt(fd.get(), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof filter) != 0 ||
      ::setsockopt(fd.get(), SOL_PACKET, PACKET_VNET_HDR, &has_header, sizeof has_header) != 0)
    return Error::from_errno(errno, "set up a packet socket");

  sockaddr_ll place{};
  place.sll_family = AF_PACKET;
  place.sll_protocol = htons(choice.ether_type);
  place.sll_ifindex = link;
  if (::bind(fd.get(), reinterpret_cast<const sockaddr*>(&place), sizeof place) != 0)
    return Error::from_errno(errno, "bind a packet socket");
  return fd;
}

}  // namespace steppe::kernel
