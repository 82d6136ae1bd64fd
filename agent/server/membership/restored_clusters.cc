#include "agent/server/membership/restored_clusters.h"

#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/items.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr std::string_view kRestoredFrom = "restored-from/";  // and the cluster's id, which is also the row's value

}  // namespace

io::Task<void> note_restored_cluster(Core& core, std::string cluster_id) {
  if (cluster_id.empty()) co_return;

  ItemBatch batch;
  batch.put(tables::kClusterFacts, std::string(kRestoredFrom) + cluster_id, cluster_id);

  const auto done = co_await batch.commit(core);
  if (done.ok()) co_return;
  core.log.warn("the snapshot's cluster is not recorded: nodes whose tasks are all newer need `steppe node rejoin`",
                {{"error", done.error()}});
}

std::vector<std::string> restored_clusters(const state::Snapshot& snapshot) {
  return tables::kClusterFacts.list(snapshot, kRestoredFrom);
}

}  // namespace steppe::server
