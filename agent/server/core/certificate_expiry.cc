#include "agent/server/core/certificate_expiry.h"

#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/servers.h"

namespace steppe::server {

std::vector<ExpiringCertificate> expiring_certificates(const state::Snapshot& snapshot, WallTime now) {
  const std::vector<ServerInfo> servers = stored_servers(snapshot);
  std::vector<ExpiringCertificate> out;

  snapshot.each_item(kCertificateItems, "", state::Order::kForward, [&](const state::ItemView& item) {
    schema::CertificateExpiry row;
    if (!row.ParseFromString(item.value()) || row.warn_from() > now.unix_ns) return true;

    ExpiringCertificate found{.since = {row.warn_from()}, .expires = {row.expires()}, .issued = row.issued()};
    const auto id = NodeId::parse(item.id());
    if (const auto node = id.ok() ? snapshot.node(*id) : std::nullopt) {
      found.agent = node->name();
      found.node_id = item.id();
    } else if (const ServerInfo* server = find_server(servers, item.id())) {
      found.agent = server->name;
    }

    if (!found.agent.empty()) out.push_back(std::move(found));
    return true;
  });
  return out;
}

}  // namespace steppe::server
