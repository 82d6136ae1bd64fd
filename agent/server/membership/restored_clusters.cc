#include "agent/server/membership/restored_clusters.h"

#include "agent/schema/log.pb.h"
#include "agent/state/items.h"

namespace steppe::server {
namespace {

constexpr std::string_view kRestoredFrom = "restored-from/";  // and the cluster's id, which is also the row's value

}  // namespace

io::Task<void> note_restored_cluster(Core& core, std::string cluster_id) {
  if (cluster_id.empty()) co_return;

  schema::LogItems command;
  schema::ItemWrite& write = *command.add_writes();
  write.set_kind(std::string(state::kClusterItems));
  write.set_id(std::string(kRestoredFrom) + cluster_id);
  write.set_value(cluster_id);

  const auto done = co_await core.commands.request(schema::LOG_ITEMS, command);
  if (done.ok()) co_return;
  core.log.warn("the snapshot's cluster is not recorded: nodes whose tasks are all newer need `steppe node rejoin`",
                {{"error", done.error()}});
}

std::vector<std::string> restored_clusters(const state::Snapshot& snapshot) {
  std::vector<std::string> ids;
  snapshot.each_item(state::kClusterItems, kRestoredFrom, state::Order::kForward, [&](const state::ItemView& item) {
    if (!item.id().starts_with(kRestoredFrom)) return false;
    ids.emplace_back(item.value());
    return true;
  });
  return ids;
}

}  // namespace steppe::server
