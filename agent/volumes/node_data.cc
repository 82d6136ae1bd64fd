#include "agent/volumes/node_data.h"

#include <algorithm>
#include <format>

#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"

namespace steppe::volumes {
namespace {

// A system job has a volume of that name on every node.
bool system_job_writes(const state::Snapshot& snapshot, const schema::VolumeMove& volume) {
  return std::ranges::any_of(snapshot.allocs_by_node(*NodeId::parse(volume.source_node_id())), [&](const auto& alloc) {
    if (alloc.job().type() != state::JobType::kSystem || alloc.ns() != volume.space()) return false;

    const schema::Job job = alloc.job().decode();
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    return group != nullptr && std::ranges::any_of(model::group_data(*group), [&](const model::GroupData& data) {
             return data.writable && data.kind == moved_kind(volume) && data.name == volume.name();
           });
  });
}

// Adds the home to one group with all its volumes.
void add_home_to_groups(const schema::Node& node, const schema::Home& home, NodeData& out) {
  VolumeGroup joined{.homes = {home}};
  for (const schema::HomeData& data : home.copies(0).data()) {
    const auto has_it = [&](const VolumeGroup& group) {
      return std::ranges::any_of(group.volumes, [&](const auto& volume) { return is_moved_data(volume, home, data); });
    };

    if (const auto other = std::ranges::find_if(out.groups, has_it); other != out.groups.end()) {
      std::ranges::move(other->volumes, std::back_inserter(joined.volumes));
      std::ranges::move(other->homes, std::back_inserter(joined.homes));
      out.groups.erase(other);
    } else if (data.kind() == model::kNamedVolume && data.moved_to().empty() && !has_it(joined)) {
      schema::VolumeMove volume = move_from(node.id(), home.namespace_(), data.name(), "");
      if (!has_spare_copy(node, volume)) joined.volumes.push_back(std::move(volume));
    }
  }
  if (!joined.volumes.empty()) out.groups.push_back(std::move(joined));
}

void add_left_behind(const schema::Node& node, const schema::Home& home, NodeData& out) {
  for (const schema::HomeData& data : copy_on(home, node.id())->data()) {
    const auto offered = node.host_volumes().find(data.name());
    const bool configured =
        data.kind() == model::kHostVolume && offered != node.host_volumes().end() && offered->second.id().empty();
    if (configured || data.kind() == model::kHostPath)
      out.left_behind.emplace_back(home.namespace_(),
                                   std::format("{} {} of {}", data.kind(), data.name(), home.name()));
  }
}

}  // namespace

bool drains_with_data(const schema::Node& node) {
  const auto& meta = node.last_drain().meta();
  return node.has_drain_strategy() && meta.contains(kMoveDataMeta) && meta.at(kMoveDataMeta) == "true";
}

schema::VolumeMove move_from(const std::string& node_id, const std::string& space, const std::string& name,
                             const std::string& id) {
  schema::VolumeMove move;
  move.set_space(space);
  move.set_name(name);
  move.set_named(id.empty());
  move.set_source_node_id(node_id);
  move.set_source_id(id.empty() ? named_volume_id(node_id, space, name) : id);
  return move;
}

bool has_spare_copy(const schema::Node& node, const schema::VolumeMove& move) {
  const auto record = node.attributes().find(copy_attribute(move));
  if (!move.named() || record == node.attributes().end()) return false;
  return record->second.starts_with(name_of(CopyState::kMoved)) ||
         record->second.starts_with(name_of(CopyState::kIncoming));
}

bool has_data_to_move(const state::Snapshot& snapshot, const schema::Node& node) {
  if (!drains_with_data(node)) return false;
  const auto leaves = [&](const auto& move) {
    return move.status() == kMoveRunning && move.source_node_id() == node.id();
  };
  return std::ranges::any_of(tables::kVolumeMoves.list(snapshot), leaves) || !node_data(snapshot, node).groups.empty();
}

bool is_moved_data(const schema::VolumeMove& move, const schema::Home& home, const schema::HomeData& data) {
  return home.namespace_() == move.space() && data.kind() == moved_kind(move) && data.name() == move.name();
}

NodeData node_data(const state::Snapshot& snapshot, const schema::Node& node) {
  NodeData out;
  for (const auto& volume : tables::kHostVolumesByNode.list(snapshot, node.id())) {
    if (volume.state() == kIncoming || volume.state() == kMoved || volume.state() == "pending") continue;
    out.groups.push_back({{move_from(node.id(), volume.namespace_(), volume.name(), volume.id())}});
  }

  for (const schema::Home& home : homes_on(snapshot, node.id())) {
    add_left_behind(node, home, out);
    const schema::HomeCopy* copy = home_copy(snapshot, home);
    if (copy != nullptr && copy->node_id() == node.id()) add_home_to_groups(node, home, out);
  }

  std::erase_if(out.groups, [&](const VolumeGroup& group) {
    const schema::VolumeMove& volume = group.volumes[0];
    const bool of_service = std::ranges::any_of(group.homes, [](const auto& home) { return !home.job_id().empty(); });
    if (of_service || !system_job_writes(snapshot, volume)) return false;

    out.left_behind.emplace_back(volume.space(),
                                 std::format("{} {} of a system job", moved_kind(volume), volume.name()));
    return true;
  });
  return out;
}

}  // namespace steppe::volumes
