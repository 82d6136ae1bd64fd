#include "init/machine/network/lease.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::network {
namespace {

constexpr size_t kMaxText = 256 << 10;
constexpr size_t kMaxLeases = 256;

void take_addresses(std::string_view list, std::vector<kernel::IpAddress>& out) {
  for (std::string_view word : split(list, ' ')) {
    if (out.size() >= kMaxServers) return;
    word = word.substr(0, word.find('/'));  // of a router's prefix dhcpcd prints the length, too
    if (auto ip = kernel::IpAddress::parse(word); ip.ok()) out.push_back(*ip);
  }
}

// A link-local server comes with its zone, which is the lease's link.
void take_name_servers(std::string_view list, std::vector<kernel::IpAddress>& out) {
  for (std::string_view word : split(list, ' ')) take_addresses(word.substr(0, word.find('%')), out);
}

// As resolv.conf has them. A link-local one is of no use without its link.
std::vector<std::string> server_texts(const std::vector<kernel::IpAddress>& servers, std::string_view link) {
  const auto is_of_name = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_'; };
  std::vector<std::string> texts;
  for (const kernel::IpAddress& server : servers) {
    if (!kernel::IpPrefix::parse("fe80::/10")->contains(server)) texts.push_back(server.text());
    else if (!link.empty() && std::ranges::all_of(link, is_of_name)) texts.push_back(std::format("{}%{}", server.text(), link));
  }
  return texts;
}

void take_domains(std::string_view list, std::vector<std::string>& out) {
  for (std::string_view word : split(list, ' ')) {
    if (out.size() >= kMaxServers) return;
    if (is_host_name(word)) out.emplace_back(word);
  }
}

// "ip_address", and of each advertisement or association "nd1_addr1", "dhcp6_ia_na1_ia_addr2", ...
bool names_address(std::string_view key) {
  if (key == "ip_address") return true;
  const std::string_view last = key.substr(std::min(key.rfind('_'), key.size() - 1) + 1);
  return (key.starts_with("nd") || key.starts_with("dhcp6_ia_na")) && last.starts_with("addr") && parse_uint(last.substr(4)).ok();
}

void take(Lease& lease, std::string_view key, std::string_view value) {
  if (key == "interface") lease.link = value;
  if (key == "protocol") lease.protocol = value;
  if (key == "domain_name_servers" || key == "dhcp6_name_servers" || key == "nd1_rdnss1_servers") take_name_servers(value, lease.dns);
  if (key == "domain_search" || key == "domain_name" || key == "dhcp6_domain_search" || key == "nd1_dnssl1_search") take_domains(value, lease.search);
  if (key == "host_name" && is_host_name(value) && value.size() <= 64 && value != "localhost") lease.host_name = value;
  if (names_address(key)) take_addresses(value, lease.addresses);
  // Option 56 of DHCPv6 (RFC 5908) took the place of 31, and may have names.
  if (key == "ntp_servers" || key == "dhcp6_sntp_servers" || key == "dhcp6_ntp_server_addr") take_addresses(value, lease.ntp);
  if (key == "dhcp6_ntp_server_fqdn") take_domains(value, lease.ntp_names);
}

template <class T>
void add_once(std::vector<T>& to, const std::vector<T>& from, size_t limit) {
  for (const T& item : from) {
    if (to.size() < limit && std::ranges::find(to, item) == to.end()) to.push_back(item);
  }
}

}  // namespace

bool is_host_name(std::string_view text) {
  if (text.empty() || text.size() > 253) return false;
  for (std::string_view label : split(text, '.')) {
    if (label.empty() || label.size() > 63 || label.starts_with('-') || label.ends_with('-')) return false;
    for (char c : label) {
      if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-')) return false;
    }
  }
  return true;
}

Result<std::vector<Lease>> read_leases(std::string_view text) {
  if (text.size() > kMaxText) return Error(Code::kInvalid, std::format("leases: {} bytes, at most {}", text.size(), kMaxText));
  std::vector<Lease> out;
  Lease lease;
  auto finish = [&] {
    if (!lease.link.empty() && lease.protocol != "link" && out.size() < kMaxLeases) out.push_back(std::move(lease));
    lease = {};
  };
  for (std::string_view line : split(text, '\n')) {
    if (trim(line).empty()) {
      finish();
      continue;
    }
    const size_t equals = line.find('=');
    if (equals != line.npos) take(lease, line.substr(0, equals), trim(line.substr(equals + 1)));
  }
  finish();
  return out;
}

std::string resolv_conf(const Settings& settings, const std::vector<Lease>& leases, std::string_view default_link) {
  std::vector<std::string> servers, domains;
  add_once(servers, server_texts(settings.dns, default_link), 3);
  add_once(domains, settings.search, 6);
  for (const Lease& lease : leases) {
    add_once(servers, server_texts(lease.dns, lease.link), 3);
    add_once(domains, lease.search, 6);
  }
  std::string out;
  for (const std::string& server : servers) out += std::format("nameserver {}\n", server);
  if (!domains.empty()) out += std::format("search {}\n", join(domains, " "));
  return out;
}

}  // namespace steppe::network
