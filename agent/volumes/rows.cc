#include "agent/volumes/rows.h"

#include <algorithm>

#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"

namespace steppe::volumes {
namespace {

void judge_health(const state::Snapshot& snapshot, schema::CSIPluginInstance& instance) {
  const auto node = find_node(snapshot, instance.node_id());
  const bool heard =
      node && (node->status() == state::NodeStatus::kReady || node->status() == state::NodeStatus::kInitializing);
  if (heard && !alloc_ended(snapshot, instance.alloc_id())) return;
  instance.set_healthy(false);
  instance.set_health_description(heard ? "its allocation has ended" : "its node is not ready");
}

}  // namespace

std::string key_of(std::initializer_list<std::string_view> parts) {
  std::string key;
  for (const std::string_view part : parts) key.append(part).push_back('\0');
  key.pop_back();
  return key;
}

std::string sticky_key(const schema::StickyClaim& claim) {
  return key_of({claim.namespace_(), claim.job_id(), claim.alloc_name(), claim.volume_name()});
}

std::string_view role_of(const schema::CSIPluginInstance& instance) {
  return instance.has_controller_info() ? kController : kNodePlugin;
}

std::optional<schema::CSIVolume> find_csi_volume(const state::Snapshot& snapshot, std::string_view space,
                                                 std::string_view id) {
  return tables::kCsiVolumes.find(snapshot, key_of({space, id}));
}

std::vector<schema::CSIPluginInstance> instances_of(const state::Snapshot& snapshot, std::string_view plugin,
                                                    std::string_view role) {
  auto instances = tables::kCsiPlugins.list(snapshot, key_of({plugin, role, ""}));
  for (schema::CSIPluginInstance& instance : instances) judge_health(snapshot, instance);
  return instances;
}

std::optional<schema::CSIPluginInstance> node_plugin(const state::Snapshot& snapshot, std::string_view plugin,
                                                     std::string_view node_id) {
  auto instance = tables::kCsiPlugins.find(snapshot, key_of({plugin, kNodePlugin, node_id}));
  if (instance) judge_health(snapshot, *instance);
  return instance;
}

bool runs_plugin(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  return std::ranges::contains(tables::kCsiPluginsByAlloc.list(snapshot, alloc.id().text()), alloc.node_id().text(),
                               &schema::CSIPluginInstance::node_id);
}

std::optional<state::NodeView> find_node(const state::Snapshot& snapshot, std::string_view id) {
  const auto parsed = NodeId::parse(id);
  return parsed.ok() ? snapshot.node(*parsed) : std::nullopt;
}

std::optional<state::AllocView> find_alloc(const state::Snapshot& snapshot, std::string_view id) {
  const auto parsed = AllocId::parse(id);
  return parsed.ok() ? snapshot.alloc(*parsed) : std::nullopt;
}

bool alloc_ended(const state::Snapshot& snapshot, std::string_view id) {
  const auto alloc = find_alloc(snapshot, id);
  return !alloc || alloc->client_terminal();
}

bool has_volumes(const state::Snapshot& snapshot, std::string_view space) {
  const auto in_space = [&](const schema::HostVolume& volume) { return volume.namespace_() == space; };
  return !tables::kCsiVolumes.list(snapshot, key_of({space, ""})).empty() ||
         std::ranges::any_of(tables::kHostVolumes.list(snapshot), in_space);
}

std::vector<schema::CSIClaim> claims_on_node(const state::Snapshot& snapshot, std::string_view node_id) {
  std::vector<schema::CSIClaim> claims;
  for (const schema::CSIVolume& volume : tables::kCsiVolumesByClaimingNode.list(snapshot, node_id)) {
    for (const schema::CSIClaim& claim : volume.claims()) {
      if (claim.node_id() == node_id) claims.push_back(claim);
    }
  }
  return claims;
}

}  // namespace steppe::volumes
