#include "agent/server/enrollment/certificate_names.h"

#include <arpa/inet.h>
#include <algorithm>
#include <array>

#include "init/base/text.h"
#include "init/io/host_address.h"

namespace steppe::server {
namespace {

constexpr std::string_view kPrivateDomains[] = {".local", ".home.arpa", ".internal",    ".home",      ".corp",
                                                ".lan",   ".consul",    ".localdomain", ".localhost", ".test"};

using AddressBytes = std::array<unsigned char, 16>;

// RFC 1918, 3927 and 6598 reserve these.
bool is_private_ipv4(const AddressBytes& ip) {
  return ip[0] == 10 || ip[0] == 127 || (ip[0] == 172 && (ip[1] & 0xf0) == 16) || (ip[0] == 192 && ip[1] == 168) ||
         (ip[0] == 169 && ip[1] == 254) || (ip[0] == 100 && (ip[1] & 0xc0) == 64);
}

bool is_loopback_host(const std::string& name) {
  return name == "localhost" || name == "::1" ||
         (name.starts_with("127.") && name.find_first_not_of("0123456789.") == std::string::npos);
}

// "db", "db.local" and "db.node.consul" all stand for the member db.
std::vector<StoredMember> members_named_by(Core& core, const std::string& name) {
  std::vector<StoredMember> named = members_by(core, MemberKey::kName, name);
  const auto is_below = [&](std::string_view domain) { return name.ends_with(domain); };
  if (!named.empty() || std::ranges::none_of(kPrivateDomains, is_below)) return named;
  return members_by(core, MemberKey::kName, name.substr(0, name.find('.')));
}

bool is_address_of_server(const Core& core, const std::string& name) {
  const auto has_host = [&](const std::string& address) {
    const auto parsed = io::HostAddress::parse(address, 4647);
    return parsed.ok() && canonical_host(parsed->host) == name;
  };
  return std::ranges::any_of(core.servers, [&](const ServerInfo& server) {
    return has_host(server.rpc_address) || has_host(server.http_address);
  });
}

bool may_certify(Core& core, const StoredMember& member, const std::string& name) {
  // A member of the same name is the one that this member replaces.
  const auto is_other = [&](const StoredMember& one) {
    return one.row.id() != member.row.id() && one.row.name() != member.row.name();
  };
  if (is_loopback_host(name)) return true;
  if (std::ranges::any_of(members_named_by(core, name), is_other)) return false;
  if (member.is_server()) return true;

  if (is_address_of_server(core, name)) return false;
  if (std::ranges::contains(member.row.allowed_names(), name)) return true;
  if (is_public_host(name)) return false;

  // A member that calls itself by an address, or by a server's other name, gains nothing.
  const bool own = name == lower(member.row.name()) && name.find_first_of(".:") == std::string::npos;
  return std::ranges::none_of(members_by(core, MemberKey::kCertified, name), [&](const StoredMember& holder) {
    return is_other(holder) && (!own || holder.is_server());
  });
}

}  // namespace

std::string canonical_host(std::string_view name) {
  AddressBytes ip{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (inet_pton(AF_INET6, std::string(name).c_str(), ip.data()) != 1) return lower(name);
  return inet_ntop(AF_INET6, ip.data(), text.data(), text.size());
}

bool is_public_host(std::string_view name) {
  const std::string host = canonical_host(name);
  AddressBytes ip{};
  if (inet_pton(AF_INET, host.c_str(), ip.data()) == 1) return !is_private_ipv4(ip);
  if (inet_pton(AF_INET6, host.c_str(), ip.data()) == 1) return host != "::1" && ip[0] < 0xfc;

  // An address that only OpenSSL reads, such as 010.0.0.1, counts as public too.
  const auto is_below = [&](std::string_view domain) { return host.ends_with(domain); };
  return host.find_first_of(".:") != std::string::npos && std::ranges::none_of(kPrivateDomains, is_below);
}

void decide_certificate_names(Core& core, const schema::EnrollRequest& request, StoredMember& member,
                              MemberChange& change) {
  const schema::ClusterMember before = member.row;
  member.row.clear_names();
  member.row.clear_withheld_names();

  for (const std::string& asked : request.names()) {
    const std::string name = canonical_host(asked);
    if (!may_certify(core, member, name)) {
      member.row.add_withheld_names(name);
      continue;
    }

    member.row.add_names(name);
    if (is_loopback_host(name) || std::ranges::contains(before.names(), name)) continue;
    for (const StoredMember& holder : members_by(core, MemberKey::kCertified, name)) {
      if (!holder.is_server() && holder.row.name() != member.row.name()) change.notify(holder.row);
    }
  }
}

}  // namespace steppe::server
