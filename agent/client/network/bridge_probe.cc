#include "agent/client/network/bridge_probe.h"

#include <net/if.h>
#include <poll.h>

#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

// Of TEST-NET-1 (RFC 5737), which no real network uses.
constexpr kernel::IpAddress kProbeHost{4, {192, 0, 2, 253}}, kProbeNeighbour{4, {192, 0, 2, 254}};
constexpr uint8_t kProbePrefix = 30;
constexpr uint16_t kDiscardPort = 9;
// A new link may lose its first ARP request, which is repeated after a second.
constexpr int kProbeRounds = 20, kProbeRoundMs = 100;

Result<> make_probe_namespace(Attachment& attachment, BridgeProbe::Sockets& sockets) {
  const auto inside = [&]() -> Result<> {
    STEPPE_TRY(attachment.cookie, kernel::network_namespace_cookie());
    STEPPE_TRY(sockets.sender, kernel::ProbeSocket::open());
    STEPPE_TRY(sockets.receiver, kernel::ProbeSocket::open());
    return {};
  };
  STEPPE_TRY(attachment.space, kernel::make_network_namespace(inside));
  return {};
}

int index_of_link(const std::string& name) { return static_cast<int>(::if_nametoindex(name.c_str())); }

}  // namespace

Result<> BridgeProbe::set_up_neighbour() {
  STEPPE_TRY_VOID(make_probe_namespace(neighbour_, neighbour_sockets_));
  STEPPE_TRY_VOID(host_.add_veth({.name = veth_name(neighbour_),
                                  .peer_name = kInterface,
                                  .peer_namespace = neighbour_.space.get(),
                                  .peer_address = {0x02, 0x42, 192, 0, 2, 254}}));
  STEPPE_TRY_VOID(host_.add_address(index_of_link(veth_name(neighbour_)), {kProbeHost, kProbePrefix}));

  return kernel::in_network_namespace(neighbour_.space, []() -> Result<> {
    STEPPE_TRY(kernel::RouteSocket inside, kernel::RouteSocket::open());
    STEPPE_TRY_VOID(inside.set_up(index_of_link(kInterface), true));
    return inside.add_address(index_of_link(kInterface), {kProbeNeighbour, kProbePrefix});
  });
}

Result<> BridgeProbe::set_up() {
  gateway_ = address_in(bridge_.settings().ipv4, 1);
  STEPPE_TRY_VOID(bridge_.borrow_address(task_));
  STEPPE_TRY_VOID(make_probe_namespace(task_, task_sockets_));
  STEPPE_TRY_VOID(bridge_.connect(host_, task_));
  STEPPE_TRY_VOID(set_up_neighbour());

  task_.spec = {.id = "probe", .ports = {{kProbeHost, kDiscardPort, task_sockets_.receiver.port()}}};
  STEPPE_TRY_VOID(firewall_.map_ports(task_));

  STEPPE_TRY(server_, kernel::ProbeSocket::open(gateway_));
  return firewall_.redirect({gateway_, kDiscardPort, server_.port()});
}

std::vector<Traffic> BridgeProbe::find_blocked() const {
  struct Path {
    Traffic traffic;
    const kernel::ProbeSocket *sender, *receiver;
    kernel::HostPort to;
  };
  const Sockets &task = task_sockets_, &neighbour = neighbour_sockets_;
  std::vector<Path> pending = {
      {Traffic::kDns, &task.sender, &server_, {gateway_, kDiscardPort}},
      {Traffic::kOutgoing, &task.sender, &neighbour.receiver, {kProbeNeighbour, neighbour.receiver.port()}},
      {Traffic::kMappedPorts, &neighbour.sender, &task.receiver, {kProbeHost, kDiscardPort}}};

  for (int round = 0; round < kProbeRounds && !pending.empty(); ++round) {
    std::vector<pollfd> receivers;
    for (const Path& path : pending) {
      path.sender->send_to(path.to);
      receivers.push_back({path.receiver->fd(), POLLIN, 0});
    }

    (void)::poll(receivers.data(), receivers.size(), kProbeRoundMs);
    std::erase_if(pending, [](const Path& path) { return path.receiver->receive(); });
  }

  std::vector<Traffic> blocked;
  blocked.reserve(pending.size());
  for (const Path& path : pending) blocked.push_back(path.traffic);
  return blocked;
}

Result<> BridgeProbe::tear_down() {
  // The kernel would remove the links only some time after their namespaces, and the next test has the same addresses.
  for (const Attachment* end : {&task_, &neighbour_}) {
    if (const int link = index_of_link(veth_name(*end)); link != 0) (void)host_.remove_link(link);
  }
  bridge_.free_address(task_);

  STEPPE_TRY_VOID(firewall_.unmap_ports(task_));
  return firewall_.redirect({gateway_, kDiscardPort, 0});
}

}  // namespace steppe::network
