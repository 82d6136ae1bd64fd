#include "agent/server/enrollment/stored_authority.h"

#include <algorithm>

#include "agent/schema/keyring.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/enrollment/public_addresses.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"
#include "init/io/host_address.h"

namespace steppe::server {
namespace {

constexpr std::string_view kRootRow = "root";

uint64_t authority_index(const state::Snapshot& snapshot) {
  return tables::kClusterAuthority.row_index(snapshot, kRootRow);
}

}  // namespace

std::optional<schema::ClusterAuthority> cluster_authority(const state::Snapshot& snapshot) {
  return tables::kClusterAuthority.find(snapshot, kRootRow);
}

endpoint::Outcome<enrollment::Authority> open_cluster_authority(Core& core) {
  const state::Snapshot snapshot = core.store.snapshot();
  const std::optional<schema::ClusterAuthority> shown = cluster_authority(snapshot);
  if (!shown) return endpoint::bad_request("this cluster issues no certificates: `steppe cluster adopt` turns that on");

  STEPPE_TRY(const Keyring::Opened opened,
             core.keyring->open_item(tables::kClusterAuthority, *snapshot.item(tables::kClusterAuthority, kRootRow)));
  return enrollment::Authority{*shown, opened.secret};
}

io::Task<endpoint::Outcome<uint64_t>> store_cluster_authority(Core& core, enrollment::Authority authority) {
  STEPPE_CO_TRY(schema::ItemWrite sealed_row,
                core.keyring->seal_item(tables::kClusterAuthority, kRootRow, authority.shown.SerializeAsString(),
                                        authority.key.reveal()));
  ItemBatch batch;
  batch.add(std::move(sealed_row)).if_index(authority_index(core.store.snapshot()));

  co_return co_await batch.commit(core);
}

io::Task<endpoint::Outcome<>> assert_authority(Core& core, enrollment::Authority own) {
  const state::Snapshot snapshot = core.store.snapshot();
  const std::optional<schema::ClusterAuthority> stored = cluster_authority(snapshot);
  const bool restored = snapshot.restored_index() != 0 && authority_index(snapshot) <= snapshot.restored_index();

  if (stored && stored->id() == own.shown.id() && stored->generation() >= own.shown.generation()) {
    if (!restored) co_return endpoint::Outcome<>();
    STEPPE_CO_TRY(own, open_cluster_authority(core));
  }
  if (stored && stored->id() != own.shown.id() && !std::ranges::contains(own.shown.restored_from(), stored->id()))
    own.shown.add_restored_from(stored->id());
  if (restored) own.shown.set_generation(own.shown.generation() + 1);

  STEPPE_CO_TRY_VOID(co_await store_cluster_authority(core, std::move(own)));
  co_return endpoint::Outcome<>();
}

schema::ClusterServers server_addresses(Core& core) {
  schema::ClusterServers out = public_addresses(core.store.snapshot());
  for (const ServerInfo& server : core.servers) {
    const auto rpc = io::HostAddress::parse(server.rpc_address, 4647);
    auto http = io::HostAddress::parse(server.http_address, 4646);
    if (!rpc.ok() || !http.ok()) continue;

    // A machine may get its address after its agent has started. Only the RPC address follows that.
    if (http->host == "0.0.0.0" || http->host == "::" || http->host == "127.0.0.1") http->host = rpc->host;
    out.add_rpc(rpc->text());
    out.add_http(http->text());
  }
  return out;
}

}  // namespace steppe::server
