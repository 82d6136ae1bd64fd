#include "drivers/oci/held_ports.h"

#include "init/base/or_default.h"
#include "init/sys/kernel/unix_socket.h"
#include "init/sys/ports/host_port.h"

namespace steppe::oci {
namespace {

// A plan carries few descriptors. `ss -p` shows the executor as the owner of these.
constexpr size_t kDirectSockets = 16;
constexpr size_t kSocketsPerPacket = 250;

// Descriptors in unread packets stay open for as long as the returned socket does (unix(7)).
Result<kernel::Fd> bundle(std::span<const kernel::Fd> sockets) {
  STEPPE_TRY(auto pair, kernel::packet_pair());
  std::vector<int> packet;
  for (const kernel::Fd& socket : sockets) {
    packet.push_back(socket.get());
    if (packet.size() < kSocketsPerPacket && &socket != &sockets.back()) continue;

    STEPPE_TRY_VOID(
        kernel::send_packet(pair.first, as_bytes(std::string_view("ports")), std::chrono::seconds(1), packet));
    packet.clear();
  }
  return std::move(pair.second);
}

}  // namespace

Result<> hold_ports(const std::vector<drivers::Container::Port>& ports, executor::Launch& launch) {
  std::vector<kernel::Fd> sockets;
  for (const auto& [address, number] : ports) {
    const kernel::HostPort port{or_default(kernel::IpAddress::parse(address)), number};
    for (const kernel::Transport transport : {kernel::Transport::kTcp, kernel::Transport::kUdp}) {
      STEPPE_TRY(sockets.emplace_back(), kernel::reserve_port(port, transport));
    }
  }

  if (sockets.size() > kDirectSockets) {
    STEPPE_TRY(kernel::Fd rest, bundle(std::span(sockets).subspan(kDirectSockets)));
    sockets.resize(kDirectSockets);
    sockets.push_back(std::move(rest));
  }
  for (kernel::Fd& socket : sockets) launch.hand_over(std::move(socket));
  return {};
}

}  // namespace steppe::oci
