#include "agent/os/rollout/replaced_nodes.h"

#include "agent/server/keyring/members.h"

namespace steppe::rollout {
namespace {

std::set<std::string> replaced_node_ids(const state::Snapshot& snapshot) {
  std::set<std::string> replaced, owned;
  for (const server::StoredMember& member : server::all_members(snapshot)) {
    const auto& ids = member.row.node_ids();
    if (member.present()) owned.insert(ids.begin(), ids.end());
    else if (member.row.replaced()) replaced.insert(ids.begin(), ids.end());
  }

  // `steppe node replace` passes the node on to the new member.
  std::erase_if(replaced, [&](const std::string& id) { return owned.contains(id); });
  return replaced;
}

}  // namespace

bool ReplacedNodes::contains(const state::Snapshot& snapshot, const state::NodeView& node) {
  if (node.status() == state::NodeStatus::kReady) return false;

  if (!ids_) ids_ = replaced_node_ids(snapshot);
  return ids_->contains(node.id().text());
}

}  // namespace steppe::rollout
