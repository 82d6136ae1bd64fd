#include "agent/maintenance/setup_document.h"

#include <algorithm>
#include <format>

#include "agent/config/load.h"
#include "init/base/text.h"
#include "init/machine/join_token.h"
#include "init/machine/machine_config.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::maintenance {
namespace {

using machine::hcl_text;

constexpr std::string_view kFounder = R"(agent {{
  cluster {{
    enabled         = true
    create          = true
    bootstrap_token = {}
  }}
}}
)";

Result<> check_fields(const schema::SetupRequest& request) {
  const auto wrong = [](const char* text) { return Error(Code::kInvalid, text); };
  if (!machine::check_hostname(request.name()).ok()) return wrong("the name has up to 63 letters, digits and dashes");

  const auto of_name = [](unsigned char c) { return std::isalnum(c) != 0; };
  if (request.disk().size() > 32 || !std::ranges::all_of(request.disk(), of_name))
    return wrong("the disk is a name such as sda");
  if (request.disk().empty() && request.encrypt()) return wrong("encryption needs a disk to install on");

  const std::string& address = request.address();
  if (!address.empty() && (!address.contains('/') || !kernel::IpPrefix::parse(address).ok()))
    return wrong("the address needs its prefix length, such as 192.168.1.20/24");
  if (address.empty() && !request.gateway().empty()) return wrong("a gateway needs a fixed address");
  for (const std::string& one : {request.gateway(), request.dns()}) {
    if (!one.empty() && !kernel::IpAddress::parse(one).ok())
      return wrong("gateway and name server are each one IP address");
  }

  if (!request.join_token().empty() && !request.snapshot_key().empty())
    return wrong("a machine either joins a cluster or restores one");
  if (!request.join_token().empty()) STEPPE_TRY_VOID(machine::JoinToken::parse(request.join_token()));
  return {};
}

std::string network_block(const schema::SetupRequest& request) {
  std::string lines;
  if (!request.dns().empty()) lines += std::format("  dns = [{}]\n", hcl_text(request.dns()));

  if (!request.address().empty()) {
    lines += std::format("  link \"main\" {{\n    mac = {}\n    dhcp = false\n    addresses = [{}]\n",
                         hcl_text(request.link()), hcl_text(request.address()));
    if (const std::string& gateway = request.gateway(); !gateway.empty())
      lines += std::format("    gateway{} = {}\n", gateway.contains(':') ? "6" : "", hcl_text(gateway));
    lines += "  }\n";
  }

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

  if (request.join_token().empty()) text += std::format(kFounder, hcl_text(first_token.reveal()));
  else text += std::format("join {{\n  token = {}\n}}\n", hcl_text(request.join_token()));

  STEPPE_TRY_VOID(machine::validate_machine_config("steppe.hcl", text, config::check_text));
  return text;
}

}  // namespace steppe::maintenance
