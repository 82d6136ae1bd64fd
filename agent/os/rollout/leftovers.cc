#include "agent/os/rollout/leftovers.h"

#include <set>

#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/os/rollout/rows.h"
#include "agent/os/rollout/rules.h"
#include "agent/scheduler/leaving.h"
#include "agent/server/nodes/node_holds.h"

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
  for (const schema::Rollout& rollout : stored_rollouts(snapshot)) {
    if (is_open(rollout)) {
      open = rollout.id();
      images.insert(rollout.digest());
      images.insert(rollout.other_digests().begin(), rollout.other_digests().end());
    }
    if (is_open(rollout) || rollouts.size() < kRolloutsKept) rollouts.insert(rollout.id());
  }
  const auto has_order = [&](std::string_view node_id) {
    schema::RolloutNode row;
    return read_row(snapshot, kMemberItems, member_key(open, node_id), row) && !row.order().empty();
  };
  schema::MachineReport report;
  erase_unless(snapshot, kMachineItems, left.rows, [&](const state::ItemView& row) {
    if (!snapshot.node(node_of(row)) || !report.ParseFromString(row.value())) return false;
    images.insert(report.images().begin(), report.images().end());
    for (std::string& id : boot_ids_of(report)) cards.insert(std::move(id));
    keys.insert(report.keys().begin(), report.keys().end());
    return true;
  });
  erase_unless(snapshot, kCertificateItems, left.rows,
               [&](const state::ItemView& row) { return keys.contains(row.id()); });
  erase_unless(snapshot, kPinItems, left.rows, [&](const state::ItemView& row) {
    pinned.insert(row.value());
    return !open.empty() || cards.contains(row.id());
  });
  erase_unless(snapshot, kOfferedItems, left.rows, [&](const state::ItemView& row) {
    images.emplace(row.id());
    return row.value() != kOfferedByPin || !open.empty() || pinned.contains(row.id());
  });
  erase_unless(snapshot, kImageItems, left.rows, [&](const state::ItemView& row) {
    schema::Image image;
    return images.contains(row.id()) || !profile_needing(snapshot, row.id()).empty() ||
           (image.ParseFromString(row.value()) && now - WallTime{image.publish_time()} < kUnusedImageKept);
  });
  erase_unless(snapshot, kLeaseItems, left.rows, [&](const state::ItemView& row) { return has_order(row.id()); });
  erase_unless(snapshot, kShareItems, left.rows, [&](const state::ItemView&) { return !open.empty(); });
  erase_unless(snapshot, server::kHoldItems, left.rows, [&](const state::ItemView& row) {
    if (!snapshot.node(node_of(row))) return false;
    if (!server::holding_rollout(snapshot, node_of(row)).empty() && !has_order(row.id()))
      left.held.push_back(node_of(row));
    return true;
  });
  erase_unless(snapshot, scheduler::kStayItems, left.rows,
               [&](const state::ItemView& row) { return !server::holding_rollout(snapshot, node_of(row)).empty(); });
  erase_unless(snapshot, kRolloutItems, left.rows,
               [&](const state::ItemView& row) { return rollouts.contains(row.id()); });
  erase_unless(snapshot, kMemberItems, left.rows,
               [&](const state::ItemView& row) { return rollouts.contains(row.id().substr(0, row.id().find('/'))); });
  return left;
}

}  // namespace steppe::rollout
