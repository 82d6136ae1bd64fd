#include "init/machine/node/console_line.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/io/host_address.h"
#include "init/machine/machine_config.h"

namespace steppe::node {
namespace {

using kernel::IpAddress;
using kernel::IpPrefix;

std::vector<std::string_view> words_of(std::string_view line) {
  std::vector<std::string_view> out;
  while (!line.empty()) {
    const size_t start = std::min(line.find_first_not_of(" \t\r\n"), line.size());
    line.remove_prefix(start);
    const size_t end = std::min(line.find_first_of(" \t\r\n"), line.size());
    if (end > 0) out.push_back(line.substr(0, end));
    line.remove_prefix(end);
  }
  return out;
}

// Only what can be shown again goes into a message.
std::string shown(std::string_view word) {
  std::string out(word.substr(0, 40));
  std::ranges::replace_if(out, [](char c) { return c < 0x21 || c > 0x7e; }, '?');
  return out;
}

bool device_name(std::string_view name) {
  return !name.empty() && name.size() < 16 && name != "." && name != ".." && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_';
  });
}

Result<> take_uplink_pair(std::string_view key, std::string_view value, network::Uplink& out) {
  if (key == "vlan") {
    STEPPE_TRY(out.vlan, network::parse_vlan_id(value));
  } else if (key == "mode") {
    STEPPE_TRY(out.mode, network::parse_bond_mode(value));
  } else {
    const std::vector<std::string_view> cards = split(value, ',');
    if (!std::ranges::all_of(cards, device_name)) return Error(Code::kInvalid, "expected a bond's network cards, such as bond eth0,eth1");
    out.bond.assign(cards.begin(), cards.end());
  }
  return {};
}

Result<> take_pair(std::string_view key, std::string_view value, ConsoleLine& out) {
  if (key == "vlan" || key == "bond" || key == "mode") return take_uplink_pair(key, value, out.uplink);
  if (key == "device") {
    if (!device_name(value)) return Error(Code::kInvalid, std::format("\"{}\" is no device's name", shown(value)));
    out.link.match.name = value;
    return {};
  }
  if (key != "gateway" && key != "dns") return Error(Code::kInvalid, std::format("\"{}\" is not known: expected gateway, dns, device, vlan, bond or mode", shown(key)));
  Result<IpAddress> address = IpAddress::parse(value);
  if (!address.ok()) return Error(Code::kInvalid, std::format("{}: \"{}\" is no address", key, shown(value)));
  if (key == "dns") {
    if (out.dns.size() == network::kMaxServers) return Error(Code::kExhausted, "too many name servers");
    out.dns.push_back(*address);
    return {};
  }
  if (out.link.dhcp) return Error(Code::kInvalid, "DHCP gives the gateway");
  if (address->size != out.link.addresses[0].address.size) return Error(Code::kInvalid, "the gateway is of the other kind of address");
  if (!out.link.routes.empty()) return Error(Code::kInvalid, "one gateway is enough");
  out.link.routes.push_back({.destination = {.address = {.size = address->size}, .length = 0}, .gateway = *address});
  return {};
}

Result<ConsoleLine> read_address(const std::vector<std::string_view>& words) {
  ConsoleLine out{.kind = ConsoleLine::Kind::kAddress};
  out.link.dhcp = words.size() > 1 && words[1] == "dhcp";
  if (!out.link.dhcp) {
    Result<IpPrefix> address = words.size() > 1 && words[1].find('/') != words[1].npos ? IpPrefix::parse(words[1]) : Result<IpPrefix>(Code::kInvalid, "");
    if (!address.ok() || address->length == 0) return Error(Code::kInvalid, "expected: address ADDRESS/LENGTH, such as address 192.0.2.5/24 gateway 192.0.2.1");
    out.link.addresses.push_back(*address);
  }
  for (size_t i = 2; i < words.size(); i += 2) {
    if (i + 1 == words.size()) return Error(Code::kInvalid, std::format("\"{}\" wants a value", shown(words[i])));
    STEPPE_TRY_VOID(take_pair(words[i], words[i + 1], out));
  }
  if (!out.uplink.bond.empty() && !out.link.match.name.empty()) return Error(Code::kInvalid, "name either a device or a bond's network cards");
  if (out.uplink.bond.empty() && std::ranges::contains(words, std::string_view("mode"))) return Error(Code::kInvalid, "a mode needs a bond, such as bond eth0,eth1");
  return out;
}

Result<ConsoleLine> read_server(const std::vector<std::string_view>& words) {
  if (words.size() != 2 || !machine::check_server(words[1]).ok())
    return Error(Code::kInvalid, "expected: server HOST[:PORT], such as server 192.0.2.7");

  STEPPE_TRY(const io::HostAddress address, io::HostAddress::parse(words[1], 4646));
  return ConsoleLine{.kind = ConsoleLine::Kind::kServer, .server = address.text()};
}

}  // namespace

Result<ConsoleLine> read_console_line(std::string_view line) {
  if (line.size() > kMaxConsoleLine) return Error(Code::kNotFound, std::format("a line has {} bytes at most", kMaxConsoleLine));
  const std::vector<std::string_view> words = words_of(line);
  if (words.empty()) return ConsoleLine{};
  if (words[0] == "address") return read_address(words);
  if (words[0] == "server") return read_server(words);
  if (words.size() == 1 && words[0] == "token") return ConsoleLine{.kind = ConsoleLine::Kind::kToken};
  if (words.size() == 1 && words[0] == "recover") return ConsoleLine{.kind = ConsoleLine::Kind::kRecover};
  if (words.size() == 1 && words[0] == "repair") return ConsoleLine{.kind = ConsoleLine::Kind::kRepair};
  if (words.size() == 1 && words[0] == "reset") return ConsoleLine{.kind = ConsoleLine::Kind::kReset};
  if (words.size() == 1 && words[0] == "help") return ConsoleLine{.kind = ConsoleLine::Kind::kHelp};
  if (words.size() == 1 && words[0] == "show") return ConsoleLine{.kind = ConsoleLine::Kind::kShow};
  return Error(Code::kNotFound, std::format("\"{}\" is not known: type help", shown(words[0])));
}

std::string device_for(const network::Status& status, const std::string& named) {
  using Link = network::Status::Link;
  auto found = named.empty() ? std::ranges::find(status.links, true, &Link::carrier) : std::ranges::find(status.links, named, &Link::name);
  if (found == status.links.end() && named.empty()) found = status.links.begin();
  if (found == status.links.end()) return "";
  return found->bond.empty() ? found->name : found->bond;
}

Result<ConsoleLine> with_devices(ConsoleLine line, const network::Status& status, const std::optional<ConsoleLine>& before) {
  if (status.links.empty()) return Error(Code::kNotFound, "there is no network device");

  const auto exists = [&](const std::string& name) { return std::ranges::contains(status.links, name, &network::Status::Link::name); };
  std::string& device = line.link.match.name;
  if (!std::ranges::all_of(line.uplink.bond, exists) || (!device.empty() && !exists(device))) {
    std::string refusal = "there is no such device, so nothing was changed. There are:";
    for (const network::Status::Link& link : status.links) refusal += " " + link.name;
    return Error(Code::kNotFound, refusal);
  }

  const network::Uplink earlier = before ? before->uplink : network::Uplink();
  if (!line.uplink.bond.empty() || std::ranges::contains(earlier.bond, device)) return line;

  device = device_for(status, device);
  const bool is_earlier_vlan = earlier.vlan != 0 && device == earlier.vlan_name();
  if (before && (is_earlier_vlan || (!earlier.bond.empty() && device == network::kUplinkBond))) {
    line.uplink = {earlier.bond, earlier.mode, is_earlier_vlan && line.uplink.vlan == 0 ? earlier.vlan : line.uplink.vlan};
    device = before->link.match.name;
  }
  return line;
}

network::Settings with_typed(network::Settings settings, const ConsoleLine& typed) {
  settings.dns.insert(settings.dns.begin(), typed.dns.begin(), typed.dns.end());

  // The routes of an uplink would hide the typed gateway.
  const network::LinkSettings top = network::links_of(typed.uplink, typed.link).front();
  const std::string& name = top.made() ? top.name : top.match.name;
  if (!settings.uplinks.empty() && !std::ranges::contains(settings.uplinks, name)) settings.uplinks.insert(settings.uplinks.begin(), name);

  if (!typed.uplink.is_plain()) {
    for (network::LinkSettings& link : network::links_of(typed.uplink, typed.link)) {
      std::erase_if(settings.links, [&](const network::LinkSettings& one) { return link.made() && (one.name == link.name || (link.vlan && one.vlan == link.vlan)); });
      // The card below a VLAN keeps the settings that it has.
      settings.links.insert(link.made() ? settings.links.begin() : settings.links.end(), link);
    }
    return settings;
  }

  network::LinkSettings link = typed.link;
  const auto made = std::ranges::find_if(settings.links, [&](const network::LinkSettings& one) { return (one.vlan || one.bond) && one.name == link.match.name; });
  if (made != settings.links.end()) {
    link.match = {};
    link.name = made->name;
    link.vlan = made->vlan;
    link.bond = made->bond;
    settings.links.erase(made);
  }
  settings.links.insert(settings.links.begin(), std::move(link));
  return settings;
}

}  // namespace steppe::node
