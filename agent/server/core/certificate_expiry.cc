#include "agent/server/core/certificate_expiry.h"

#include "agent/schema/enrollment.pb.h"
#include "agent/server/core/servers.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

std::vector<ExpiringCertificate> expiring_certificates(const state::Snapshot& snapshot, WallTime now) {
  const std::vector<ServerInfo> servers = stored_servers(snapshot);
  std::vector<ExpiringCertificate> out;

  tables::kCertificateExpiries.each(
      snapshot, "", [&](const state::ItemView& item, const schema::CertificateExpiry& row) {
        if (row.warn_from() > now.unix_ns) return;

        ExpiringCertificate found{.since = {row.warn_from()}, .expires = {row.expires()}, .issued = row.issued()};
        const auto id = NodeId::parse(item.id());
        if (const auto node = id.ok() ? snapshot.node(*id) : std::nullopt) {
          found.agent = node->name();
          found.node_id = item.id();
        } else if (const ServerInfo* server = find_server(servers, item.id())) {
          found.agent = server->name;
        }

        if (!found.agent.empty()) out.push_back(std::move(found));
      });
  return out;
}

}  // namespace steppe::server
