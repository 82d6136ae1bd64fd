#include "agent/config/places.h"

#include <algorithm>
#include <format>

#include "agent/config/address_template.h"
#include "init/base/text.h"
#include "init/io/resolve.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::config {

namespace {

constexpr std::string_view kServiceNames[] = {"http", "rpc", "serf"};

const std::string& of_service(const Addresses& addresses, Service service) {
  if (service == Service::kRpc) return addresses.rpc;
  return service == Service::kSerf ? addresses.serf : addresses.http;
}

int64_t port_of(const Ports& ports, Service service) {
  if (service == Service::kRpc) return ports.rpc;
  return service == Service::kSerf ? ports.serf : ports.http;
}

// People write an interface where an address is wanted: "eth0" is taken for that mistake, not for a host.
bool is_host_name(std::string_view name) {
  constexpr std::string_view kInterfaces[] = {"eth", "eno", "ens", "enp", "bond", "br", "wg", "wlan", "wlp"};
  const size_t digit = name.find_first_of("0123456789");
  if (!name.contains('.') && digit != std::string_view::npos && std::ranges::contains(kInterfaces, name.substr(0, digit))) return false;
  const std::string last = lower(name.substr(name.rfind('.') + 1));
  return !last.empty() && last[0] >= 'a' && last[0] <= 'z' &&
         lower(name).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos;
}

// Of an address, also in brackets, or of a name.
Result<std::string> ip_to_listen_on(std::string_view word, const std::vector<device::Interface>* machine) {
  if (word.starts_with('[') && word.ends_with(']')) word = word.substr(1, word.size() - 2);
  std::string ip(word);
  if (is_host_name(word) && (machine == nullptr || lower(word) == "localhost")) return std::string("127.0.0.1");
  if (is_host_name(word)) {
    STEPPE_TRY(const std::vector<io::Address> found, io::resolve(ip, 0));
    const auto ipv4 = std::ranges::find_if(found, [](const io::Address& one) { return !one.ip.contains(':'); });
    ip = ipv4 == found.end() ? found.front().ip : ipv4->ip;
  }
  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(ip);
  if (!address.ok()) return Error(Code::kInvalid, "expected an IP address, such as 10.0.0.5, 0.0.0.0 for all, or {{ GetInterfaceIP \"eth0\" }}");
  if (kernel::IpPrefix::parse("fe80::/10").value().contains(*address)) return Error(Code::kInvalid, "an address of a link alone cannot be listened on");
  return ip;
}

}  // namespace

Result<std::vector<std::string>> listen_addresses(const AgentConfig& config, const std::vector<device::Interface>* machine, Service service) {
  const std::string& own = of_service(config.addresses, service);
  const std::string key = own.empty() ? "bind_addr" : std::format("addresses.{}", kServiceNames[static_cast<size_t>(service)]);
  const std::string& said = own.empty() ? config.bind_addr : own;
  STEPPE_TRY(const std::string filled, fill_address(said, machine).wrap(key));
  std::vector<std::string_view> words{filled};
  if (key == "addresses.http" && !trim(filled).empty()) {
    words = split(filled, ' ');
    std::erase(words, "");
  }
  std::vector<std::string> all;
  for (const std::string_view word : words) {
    STEPPE_TRY(std::string ip, ip_to_listen_on(word, machine).wrap(std::format("{} \"{}\"", key, said)));
    if (!std::ranges::contains(all, ip)) all.push_back(std::move(ip));
  }
  std::ranges::stable_partition(all, [](const std::string& ip) { return !ip.starts_with("127.") && ip != "::1"; });
  return all;
}

Result<std::string> listen_address(const AgentConfig& config, const std::vector<device::Interface>* machine, Service service) {
  STEPPE_TRY(std::vector<std::string> all, listen_addresses(config, machine, service));
  return std::move(all.front());
}

Result<Advertised> advertised_place(const AgentConfig& config, const std::vector<device::Interface>* machine, Service service) {
  const std::string key = std::format("advertise.{}", kServiceNames[static_cast<size_t>(service)]);
  const std::string& said = of_service(config.advertise, service);
  STEPPE_TRY(const std::string filled, fill_address(said, machine).wrap(key));
  Advertised out{.port = static_cast<uint16_t>(port_of(config.ports, service))};
  std::string_view text = trim(filled);
  const bool brackets = text.starts_with('[');
  const size_t colon = brackets ? text.find("]:") + 1 : text.find(':');
  const bool bare_ipv6 = !brackets && colon != text.rfind(':');
  if (colon != 0 && colon != text.npos && !bare_ipv6) {
    const Result<uint64_t> port = parse_uint(text.substr(colon + 1));
    if (!port.ok() || *port > 65535) return Error(Code::kInvalid, std::format("{} \"{}\": expected an address, or an address and a port from 0 to 65535", key, said));
    out.port = static_cast<uint16_t>(*port);
    text = text.substr(0, colon);
  }
  if (brackets && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  out.host = text;
  return out;
}

Result<std::string> tasks_interface(const AgentConfig& config, const std::vector<device::Interface>* machine) {
  return fill_address(config.client.network_interface, machine).wrap("client.network_interface");
}

}  // namespace steppe::config
