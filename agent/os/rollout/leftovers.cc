#include "agent/os/rollout/leftovers.h"

#include <algorithm>
#include <set>

#include "agent/os/rollout/behind.h"
#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/state/tables/tables.h"

namespace steppe::rollout {
namespace {

using Names = std::set<std::string, std::less<>>;

void erase_unless(const state::Snapshot& snapshot, std::string_view kind, server::ItemBatch& command,
                  const std::function<bool(const state::ItemView&)>& needed) {
  snapshot.each_item(kind, {}, state::Order::kForward, [&](const state::ItemView& row) {
    if (needed(row) || command.size() >= kWritesOfAnEntry) return true;
    command.erase(kind, row.id()).if_index(row.modify_index());
    return true;
  });
}

}  // namespace

Leftovers find_leftovers(const state::Snapshot& snapshot, WallTime now) {
  Leftovers left;
  const auto node_of = [](const state::ItemView& row) { return NodeId::parse(row.id()).value_or(NodeId()); };
  Names images, keys, rollouts, cards, pinned;
  std::string open;
  const std::vector<schema::Rollout> history = stored_rollouts(snapshot), baselines = baselines_in(history);
  const auto is_baseline = [&](const std::string& id) {
    return std::ranges::contains(baselines, id, &schema::Rollout::id);
  };
  for (const schema::Rollout& rollout : history) {
    if (is_open(rollout)) open = rollout.id();
    const bool is_needed = is_open(rollout) || is_baseline(rollout.id());
    if (is_needed) {
      images.insert(rollout.digest());
      images.insert(rollout.other_digests().begin(), rollout.other_digests().end());
    }

    const bool is_all_done = rollout.nodes_size() == 1 && rollout.nodes().contains("done");
    const bool has_setback = is_baseline(rollout.catches_up_with()) && !is_all_done && !rollout.superseded();
    if (is_needed || rollouts.size() < (has_setback ? 2 : 1) * kRolloutsKept) rollouts.insert(rollout.id());
  }
  const auto has_order = [&](std::string_view node_id) {
    schema::RolloutNode row;
    return tables::kRolloutNodes.read(snapshot, member_key(open, node_id), row) && !row.order().empty();
  };
  tables::kMachines.each(snapshot, "", [&](const state::ItemView& row, const schema::MachineReport& report) {
    if (!snapshot.node(node_of(row))) return;
    images.insert(report.images().begin(), report.images().end());
    for (std::string& id : boot_ids_of(report)) cards.insert(std::move(id));
    keys.insert(report.keys().begin(), report.keys().end());
  });
  erase_unless(snapshot, tables::kImageCertificates, left.rows,
               [&](const state::ItemView& row) { return keys.contains(row.id()); });
  erase_unless(snapshot, tables::kNetbootPins, left.rows, [&](const state::ItemView& row) {
    pinned.insert(row.value());
    return !open.empty() || cards.contains(row.id());
  });
  erase_unless(snapshot, tables::kOfferedImages, left.rows, [&](const state::ItemView& row) {
    images.emplace(row.id());
    return row.value() != kOfferedByPin || !open.empty() || pinned.contains(row.id());
  });
  erase_unless(snapshot, tables::kImages, left.rows, [&](const state::ItemView& row) {
    const std::optional<schema::Image> image = tables::kImages.decode(row);
    return images.contains(row.id()) || !profile_needing(snapshot, row.id()).empty() ||
           (image && now - WallTime{image->publish_time()} < kUnusedImageKept);
  });
  erase_unless(snapshot, tables::kLeases, left.rows, [&](const state::ItemView& row) { return has_order(row.id()); });
  erase_unless(snapshot, tables::kImageShares, left.rows, [&](const state::ItemView&) { return !open.empty(); });
  tables::kNodeHolds.each(snapshot, "", [&](const state::ItemView& row, const schema::NodeHold&) {
    const NodeId node = node_of(row);
    if (snapshot.node(node) && !server::holding_rollout(snapshot, node).empty() && !has_order(row.id()))
      left.held.push_back(node);
  });
  erase_unless(snapshot, tables::kNodeStays, left.rows,
               [&](const state::ItemView& row) { return !server::holding_rollout(snapshot, node_of(row)).empty(); });
  erase_unless(snapshot, tables::kRollouts, left.rows,
               [&](const state::ItemView& row) { return rollouts.contains(row.id()); });
  erase_unless(snapshot, tables::kRolloutNodes, left.rows,
               [&](const state::ItemView& row) { return rollouts.contains(row.id().substr(0, row.id().find('/'))); });
  return left;
}

}  // namespace steppe::rollout
