#include "agent/config/setup/setup_document.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/config/load.h"
#include "init/base/text.h"
#include "init/machine/join_token.h"
#include "init/machine/machine_config.h"
#include "init/machine/network/uplink.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::config {
namespace {

using machine::hcl_text;

constexpr std::string_view kFounder = R"(  cluster {{
    enabled         = true
    create          = true
    bootstrap_token = {}
  }}
)";

constexpr std::string_view kMirror = R"(  plugin "docker" {{
    config {{
      registry "docker.io" {{
        mirrors = [{}]
      }}
    }}
  }}
)";

Result<> check_mirror(std::string_view url) {
  const bool has_scheme = url.starts_with("https://") || url.starts_with("http://");
  if (has_scheme && !url.ends_with("://") && url.find_first_of("@ \t\r\n") == std::string_view::npos) return {};
  return {Code::kInvalid, "the registry mirror is one URL such as https://mirror.example.org, without credentials"};
}

Result<> check_network_fields(const schema::SetupRequest& request) {
  const auto wrong = [](const char* text) { return Error(Code::kInvalid, text); };
  for (const auto& [address, gateway] : {std::pair(request.address(), request.gateway()),
                                         std::pair(request.second_address(), request.second_gateway())}) {
    if (!address.empty() && (!address.contains('/') || !kernel::IpPrefix::parse(address).ok()))
      return wrong("the address needs its prefix length, such as 192.168.1.20/24");
    if (address.empty() && !gateway.empty()) return wrong("a gateway needs a fixed address");
  }
  for (const std::string& one : {request.gateway(), request.second_gateway(), request.dns()}) {
    if (!one.empty() && !kernel::IpAddress::parse(one).ok())
      return wrong("gateway and name server are each one IP address");
  }

  const std::string& second = request.second_address();
  if (!second.empty() && (request.address().empty() || second.contains(':') == request.address().contains(':')))
    return wrong("of two addresses, one is for IPv4 and one for IPv6");

  if (!request.vlan().empty()) STEPPE_TRY_VOID(network::parse_vlan_id(request.vlan()));
  if (!request.bond_mode().empty()) STEPPE_TRY_VOID(network::parse_bond_mode(request.bond_mode()));
  if (!request.vlan().empty() && request.bond().empty() && request.link().empty())
    return wrong("a VLAN needs a network card or a bond");
  return {};
}

Result<> check_fields(const schema::SetupRequest& request) {
  const auto wrong = [](const char* text) { return Error(Code::kInvalid, text); };
  if (!machine::check_hostname(request.name()).ok()) return wrong("the name has up to 63 letters, digits and dashes");

  const auto of_name = [](unsigned char c) { return std::isalnum(c) != 0; };
  if (request.disk().size() > 32 || !std::ranges::all_of(request.disk(), of_name))
    return wrong("the disk is a name such as sda");
  if (request.disk().empty() && request.encrypt()) return wrong("encryption needs a disk to install on");

  STEPPE_TRY_VOID(check_network_fields(request));

  if (!request.join_token().empty() && !request.snapshot_key().empty())
    return wrong("a machine either joins a cluster or restores one");
  if (!request.join_token().empty()) STEPPE_TRY_VOID(machine::JoinToken::parse(request.join_token()));
  return {};
}

// Returns the lines of the link that has the addresses.
std::string address_lines(const schema::SetupRequest& request) {
  if (request.address().empty()) return "";

  const std::string second = request.second_address().empty() ? "" : ", " + hcl_text(request.second_address());
  std::string lines = std::format("    dhcp = false\n    addresses = [{}{}]\n", hcl_text(request.address()), second);
  for (const std::string& gateway : {request.gateway(), request.second_gateway()}) {
    if (!gateway.empty())
      lines += std::format("    gateway{} = {}\n", gateway.contains(':') ? "6" : "", hcl_text(gateway));
  }
  return lines;
}

std::string link_blocks(const schema::SetupRequest& request) {
  const bool is_tagged = !request.vlan().empty();
  const std::string untagged = is_tagged ? "    dhcp = false\n" : address_lines(request);
  std::string blocks, parent = request.link();

  if (!request.bond().empty()) {
    std::vector<std::string> members;
    for (const std::string& card : request.bond()) members.push_back(hcl_text(card));
    parent = network::kUplinkBond;
    blocks =
        std::format("  bond {} {{\n    members = [{}]\n    mode = {}\n{}  }}\n", hcl_text(parent), join(members, ", "),
                    hcl_text(request.bond_mode().empty() ? "active-backup" : request.bond_mode()), untagged);
  } else if (!untagged.empty()) {
    const bool is_mac = parent.empty() || parent.contains(':');
    blocks =
        std::format("  link \"main\" {{\n    {} = {}\n{}  }}\n", is_mac ? "mac" : "name", hcl_text(parent), untagged);

    // A VLAN finds its card by name, and the kernel's names change.
    if (is_tagged && is_mac)
      blocks += std::format("  names = {{ uplink = {} }}\n", hcl_text(std::exchange(parent, "uplink")));
  }

  if (!is_tagged) return blocks;
  return blocks + std::format("  vlan \"vlan{0}\" {{\n    parent = {1}\n    id = {0}\n{2}  }}\n",
                              network::parse_vlan_id(request.vlan()).value_or(0), hcl_text(parent),
                              address_lines(request));
}

std::string network_block(const schema::SetupRequest& request) {
  std::string lines;
  if (!request.dns().empty()) lines += std::format("  dns = [{}]\n", hcl_text(request.dns()));
  lines += link_blocks(request);

  if (!request.wifi_country().empty()) lines += std::format("  wifi_country = {}\n", hcl_text(request.wifi_country()));
  if (!request.wifi_name().empty()) {
    const std::string& passphrase = request.wifi_passphrase();
    lines += std::format("  wifi {} {{\n    {}\n  }}\n", hcl_text(request.wifi_name()),
                         passphrase.empty() ? "security = \"open\"" : "passphrase = " + hcl_text(passphrase));
  }
  return lines.empty() ? "" : std::format("network {{\n{}}}\n", lines);
}

}  // namespace

Result<std::string> setup_document(const schema::SetupRequest& request, const std::string& region,
                                   const Secret& first_token) {
  STEPPE_TRY_VOID(check_fields(request));

  std::string text = std::format("version = 1\nidentity {{\n  hostname = {}\n  region   = {}\n}}\n",
                                 hcl_text(request.name()), hcl_text(region));
  text += network_block(request);

  std::vector<std::string> extensions;
  for (const std::string& name : request.extensions()) extensions.push_back(hcl_text(name));
  text += std::format("extensions {{\n  use = [{}]\n}}\n", join(extensions, ", "));
  text += std::format("console {{\n  rescue = {}\n}}\n", !request.no_rescue());

  std::string agent;
  if (request.join_token().empty()) agent = std::format(kFounder, hcl_text(first_token.reveal()));
  else text += std::format("join {{\n  token = {}\n}}\n", hcl_text(request.join_token()));

  if (const std::string mirror(trim(request.registry_mirror())); !mirror.empty()) {
    STEPPE_TRY_VOID(check_mirror(mirror));
    agent += std::format(kMirror, hcl_text(mirror));
  }
  if (!agent.empty()) text += std::format("agent {{\n{}}}\n", agent);

  STEPPE_TRY_VOID(machine::validate_machine_config("steppe.hcl", text, check_text));
  return text;
}

}  // namespace steppe::config
