#include "agent/client/containers/silent_ports.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::client {
namespace {

constexpr size_t kMostNamedPorts = 5;

bool is_bound_to_loopback(const kernel::PortListener& listener) {
  const kernel::IpAddress& address = listener.bound.address;
  return address.size == 4 ? address.bytes[0] == 127 : address.text() == "::1";
}

std::string port_numbers(const std::set<uint16_t>& ports) {
  std::vector<std::string> texts;
  std::ranges::transform(ports | std::views::take(kMostNamedPorts), std::back_inserter(texts),
                         [](uint16_t port) { return std::to_string(port); });
  return join(texts, ", ");
}

}  // namespace

Result<std::vector<kernel::PortListener>> listeners_in(const kernel::Fd& space) {
  std::vector<kernel::PortListener> found;
  const auto read_tables = [&]() -> Result<> {
    for (const std::string name : {"tcp", "tcp6", "udp", "udp6"}) {
      const Result<std::string> table = kernel::read_host_file("/proc/thread-self/net/" + name, Bytes::mib(64));
      if (!table.ok() && name.ends_with('6')) continue;  // The kernel may lack IPv6.
      if (!table.ok()) return table.error();

      const auto transport = name.starts_with("tcp") ? kernel::Transport::kTcp : kernel::Transport::kUdp;
      std::ranges::copy(kernel::parse_listeners(*table, transport, {}), std::back_inserter(found));
    }
    return {};
  };
  STEPPE_TRY_VOID(kernel::in_network_namespace(space, read_tables));
  return found;
}

std::optional<SilentPort> why_silent(const MappedPort& port, const std::vector<MappedPort>& all,
                                     const std::vector<kernel::PortListener>& listeners,
                                     const std::vector<uint16_t>& exposed) {
  const auto is_unmapped = [&](uint16_t number) { return !std::ranges::contains(all, number, &MappedPort::inside); };
  std::set<uint16_t> listening;
  std::string loopback;
  for (const kernel::PortListener& listener : listeners) {
    const bool is_local = is_bound_to_loopback(listener);
    if (listener.bound.port == port.inside && !is_local) return std::nullopt;
    if (listener.bound.port == port.inside) loopback = listener.bound.address.text();
    if (!is_local && listener.transport == kernel::Transport::kTcp && is_unmapped(listener.bound.port))
      listening.insert(listener.bound.port);
  }

  const std::string start = std::format("port \"{}\" leads to port {} inside{}", port.label, port.inside,
                                        port.has_to ? "" : " because it has no `to`");
  if (!loopback.empty())
    return SilentPort{std::format("{}, where the program listens only on {}", start, loopback), 0, true};

  SilentPort out{start + ", and nothing listens there", 0, !listening.empty()};
  std::set<uint16_t> declared;
  std::ranges::copy_if(exposed, std::inserter(declared, declared.end()), is_unmapped);
  if (!listening.empty()) out.message += "; the program listens on " + port_numbers(listening);
  if (!declared.empty()) out.message += "; the image exposes " + port_numbers(declared);

  const auto both = std::ranges::find_first_of(listening, declared);
  if (both != listening.end()) out.likely_to = *both;
  else if (listening.size() == 1) out.likely_to = *listening.begin();
  else if (listening.empty() && declared.size() == 1) out.likely_to = *declared.begin();
  return out;
}

}  // namespace steppe::client
