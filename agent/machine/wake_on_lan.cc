#include "agent/machine/wake_on_lan.h"

#include <net/if.h>

#include <algorithm>
#include <format>

#include "init/base/or_default.h"
#include "init/io/wait.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::machine_api {
namespace {

constexpr size_t kMacBytes = 6;
constexpr int kMacRepeats = 16;
constexpr int kPacketRepeats = 3;  // Nothing answers one.
constexpr uint16_t kDiscardPort = 9;

bool is_on_network_of(const device::InterfaceAddress& own, const std::string& other) {
  const kernel::IpPrefix network{or_default(kernel::IpAddress::parse(own.text)), own.prefix};
  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(other);
  return !own.link_local && address.ok() && network.contains(*address);
}

}  // namespace

Result<std::string> magic_packet(std::string_view mac) {
  std::string digits(mac);
  std::erase(digits, ':');
  const std::string address = unhex(digits).value_or("");
  if (address.size() != kMacBytes) return {Code::kInvalid, std::format("\"{:.40}\" is no MAC address", mac)};

  std::string packet(kMacBytes, '\xff');
  for (int count = 0; count < kMacRepeats; ++count) packet += address;
  return packet;
}

std::vector<std::string> links_towards(const schema::WakeTarget& target,
                                       const std::vector<device::Interface>& interfaces) {
  const auto reaches = [&](const device::InterfaceAddress& own) {
    return std::ranges::any_of(target.addresses(), [&](const std::string& one) { return is_on_network_of(own, one); });
  };

  std::vector<std::string> names;
  for (const device::Interface& link : interfaces) {
    if (link.up && (link.flags & IFF_BROADCAST) != 0 && std::ranges::any_of(link.addresses, reaches))
      names.push_back(link.name);
  }
  return names;
}

// A link needs no IPv4 address for this broadcast, so it also serves a network that has only IPv6.
io::Task<Result<>> send_wake_packets(io::Loop& loop, const schema::WakeTarget& target, schema::WakeAnswer& answer) {
  STEPPE_CO_TRY(const std::vector<device::Interface> interfaces, device::enumerate_interfaces());
  const std::unique_ptr<io::Links> links = io::make_posix_links(loop);
  const io::Address everybody{.ip = "255.255.255.255", .port = kDiscardPort};
  const io::Deadline deadline = io::Deadline::in(loop, std::chrono::seconds(2));

  for (const std::string& name : links_towards(target, interfaces)) {
    STEPPE_CO_TRY(const std::unique_ptr<io::DatagramSocket> socket, links->bind({.name = name}, 0));
    for (const std::string& mac : target.macs()) {
      STEPPE_CO_TRY(const std::string packet, magic_packet(mac));
      for (int count = 0; count < kPacketRepeats; ++count)
        STEPPE_CO_TRY_VOID(co_await socket->send(as_bytes(packet), everybody, deadline));
    }
    answer.add_links(name);
  }
  co_return Result<>();
}

}  // namespace steppe::machine_api
