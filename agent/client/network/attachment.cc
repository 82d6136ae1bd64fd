#include "agent/client/network/attachment.h"

#include "agent/lib/document/document.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::network {
namespace {

std::vector<std::string> lines_in(const document::Document& record, const char* key) {
  const std::string text = record.first(key);
  if (text.empty()) return {};

  const std::vector<std::string_view> lines = split(text, '\n');
  return {lines.begin(), lines.end()};
}

Membership membership_in(const document::Document& record) {
  Membership member{record.first("role"), lines_in(record, "networks"), lines_in(record, "names"), {}};
  for (const std::string& port : lines_in(record, "checked_ports"))
    member.checked_ports.push_back(static_cast<uint16_t>(parse_uint(port).value_or(0)));
  member.is_like_docker = record.first("like_docker") == "1";
  member.is_internal = record.first("internal") == "1";
  member.name_servers = lines_in(record, "name_servers");
  return member;
}

}  // namespace

std::string Attachment::encode() const {
  std::string text;
  json::Writer out(&text);
  const auto field = [&](std::string_view key, const auto& value) {
    out.key(key);
    if constexpr (std::is_integral_v<std::remove_cvref_t<decltype(value)>>) out.unsigned_integer(value);
    else out.text(value);
  };
  const auto address = [&](std::string_view key, const kernel::IpAddress& ip) {
    field(key, ip.size == 0 ? "" : ip.text());
  };
  out.begin_object();
  field("version", 1U);
  field("id", spec.id);
  field("mode", static_cast<unsigned>(spec.mode));
  out.key("ports");
  out.begin_array();
  for (const PortMap& port : spec.ports) {
    out.begin_object();
    address("host", port.host);
    field("port", port.port);
    field("to", port.to);
    if (port.protocol != 0) field("protocol", port.protocol);
    if (port.is_local) field("local", 1U);
    if (port.is_borrowed) field("borrowed", 1U);
    if (port.floating_port != 0) {
      address("floating", port.floating);
      field("floating_port", port.floating_port);
    }
    out.end_object();
  }
  out.end_array();
  field("cni_name", spec.cni_name);
  field("cni_arguments", spec.cni_arguments);
  if (!spec.tenant.empty()) field("tenant", spec.tenant);
  if (spec.member.closed()) {
    std::vector<std::string> ports;
    ports.reserve(spec.member.checked_ports.size());
    for (const uint16_t port : spec.member.checked_ports) ports.push_back(std::to_string(port));
    field("role", spec.member.role);
    field("networks", join(spec.member.networks, "\n"));
    field("names", join(spec.member.names, "\n"));
    field("checked_ports", join(ports, "\n"));
    if (spec.member.is_like_docker) field("like_docker", 1U);
    if (spec.member.is_internal) field("internal", 1U);
    if (!spec.member.name_servers.empty()) field("name_servers", join(spec.member.name_servers, "\n"));
  }
  field("boot_id", boot_id);
  field("inode", inode);
  field("cookie", cookie);
  address("ipv4", ipv4);
  address("ipv6", ipv6);
  field("cni_config", cni_config);
  field("cni_result", cni_result);
  out.end_object();
  return text;
}

Result<Attachment> Attachment::decode(std::string_view text) {
  STEPPE_TRY(const document::Document in, document::Document::parse(text));
  const auto number = [](const document::Document& from, const char* key) {
    return parse_uint(from.first(key)).value_or(0);
  };
  const auto address = [](const document::Document& from, const char* key) {
    return or_default(kernel::IpAddress::parse(from.first(key)));
  };
  if (number(in, "version") != 1 || number(in, "mode") > static_cast<uint64_t>(Mode::kCni) || in.first("id").empty()) {
    return {Code::kUnsupported, "it is no network record of version 1"};
  }
  Attachment out{.spec = {.id = in.first("id"),
                          .mode = static_cast<Mode>(number(in, "mode")),
                          .cni_name = in.first("cni_name"),
                          .cni_arguments = in.first("cni_arguments"),
                          .tenant = in.first("tenant"),
                          .member = membership_in(in)},
                 .boot_id = in.first("boot_id"),
                 .inode = number(in, "inode"),
                 .cookie = number(in, "cookie"),
                 .ipv4 = address(in, "ipv4"),
                 .ipv6 = address(in, "ipv6"),
                 .cni_config = in.first("cni_config"),
                 .cni_result = in.first("cni_result")};
  for (const document::Document* port : in.all("ports")) {
    out.spec.ports.push_back({address(*port, "host"), static_cast<uint16_t>(number(*port, "port")),
                              static_cast<uint16_t>(number(*port, "to")),
                              static_cast<uint8_t>(number(*port, "protocol")), number(*port, "local") != 0,
                              number(*port, "borrowed") != 0, address(*port, "floating"),
                              static_cast<uint16_t>(number(*port, "floating_port"))});
  }
  return out;
}

}  // namespace steppe::network
