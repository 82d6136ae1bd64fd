#include "agent/volumes/node_data.h"

#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/standby.h"
#include "agent/volumes/together_homes.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::volumes {
namespace {

// A system job has a volume of that name on every node.
bool system_job_writes(const state::Snapshot& snapshot, const schema::VolumeMove& volume) {
  return std::ranges::any_of(snapshot.allocs_by_node(*NodeId::parse(volume.source_node_id())), [&](const auto& alloc) {
    if (alloc.job().type() != state::JobType::kSystem || alloc.ns() != volume.space()) return false;

    const schema::Job job = alloc.job().decode();
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    if (group != nullptr && model::image_volume_data(job, *group, volume.name())) return true;
    return group != nullptr && std::ranges::any_of(model::group_data(*group), [&](const model::GroupData& data) {
             return data.writable && data.kind == moved_kind(volume) && data.name == volume.name();
           });
  });
}

std::string plain_host_path(const std::string& path) {
  return (std::filesystem::path(path) / "").lexically_normal().parent_path();
}

bool is_configured_volume(const schema::Node& node, const schema::HomeData& data) {
  const auto offered = node.host_volumes().find(data.name());
  return data.kind() == model::kHostVolume && offered != node.host_volumes().end() && offered->second.id().empty();
}

bool is_path_of_the_host(const schema::Node& node, const schema::HomeData& data) {
  return data.kind() == model::kHostPath || is_configured_volume(node, data);
}

// Files that the instance found and has never changed are the node's own, as a configuration is.
bool can_leave_as_path(const schema::Node& node, const schema::HomeData& data) {
  const bool is_the_nodes = data.held_files() && !data.digest().empty() && !data.changed();
  return is_path_of_the_host(node, data) && !is_the_nodes;
}

// A host path moves with the outermost one of the node's homes that holds it.
std::string outermost_path(const schema::Node& node, const std::vector<schema::Home>& homes, const schema::Home& home,
                           const std::string& written) {
  std::string path = plain_host_path(written);
  for (const schema::Home& other : homes) {
    for (const schema::HomeData& data : other.copies(0).data()) {
      if (other.namespace_() != home.namespace_() || data.kind() != model::kHostPath) continue;
      const std::string above = plain_host_path(data.name());
      if (can_leave_as_path(node, data) && kernel::path_lies_in(path, above)) path = above;
    }
  }
  return path;
}

// A path that the job no longer binds may be in use for something else.
schema::Home without_unused_paths(const state::Snapshot& snapshot, const schema::Node& node, schema::Home home) {
  const auto view = snapshot.job(home.namespace_(), home.job_id());
  const schema::Job job = view ? view->decode() : schema::Job();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (group == nullptr) return home;

  const std::vector<schema::HomeData> used = used_data(snapshot, home.copies(0), job, *group);
  const auto is_unused = [&](const schema::HomeData& data) {
    return is_path_of_the_host(node, data) && !std::ranges::contains(used, data.name(), &schema::HomeData::name);
  };
  auto& all = *home.mutable_copies(0)->mutable_data();
  all.erase(std::remove_if(all.begin(), all.end(), is_unused), all.end());
  return home;
}

// Adds the home to one group with all its volumes. `homes` are all that are at home on the node.
void add_home_to_groups(const schema::Node& node, const std::vector<schema::Home>& homes, const schema::Home& home,
                        NodeData& out) {
  VolumeGroup joined{.homes = {home}};
  for (const schema::HomeData& data : home.copies(0).data()) {
    const auto has_it = [&](const VolumeGroup& group) {
      return std::ranges::any_of(group.volumes, [&](const auto& volume) { return is_moved_data(volume, home, data); });
    };

    if (const auto other = std::ranges::find_if(out.groups, has_it); other != out.groups.end()) {
      std::ranges::move(other->volumes, std::back_inserter(joined.volumes));
      std::ranges::move(other->homes, std::back_inserter(joined.homes));
      out.groups.erase(other);
    } else if ((data.kind() == model::kNamedVolume || can_leave_as_path(node, data)) && data.moved_to().empty() &&
               !has_it(joined)) {
      const std::string name =
          data.kind() == model::kHostPath ? outermost_path(node, homes, home, data.name()) : data.name();
      schema::VolumeMove volume = rowless_move_from(node.id(), home.namespace_(), data.kind(), name);
      if (!has_unusable_copy(node, volume)) joined.volumes.push_back(std::move(volume));
    }
  }
  if (!joined.volumes.empty()) out.groups.push_back(std::move(joined));
}

void join_groups_kept_together(const state::Snapshot& snapshot, const schema::Home& home, NodeData& out) {
  const auto is_of_the_job = [&](const VolumeGroup& group) {
    return std::ranges::any_of(group.homes, [&](const schema::Home& other) {
      return other.namespace_() == home.namespace_() && other.job_id() == home.job_id();
    });
  };
  if (std::ranges::count_if(out.groups, is_of_the_job) < 2) return;
  if (!keeps_groups_together(snapshot, home.namespace_(), home.job_id())) return;

  VolumeGroup joined;
  for (const VolumeGroup& group : out.groups) {
    if (!is_of_the_job(group)) continue;
    std::ranges::copy(group.volumes, std::back_inserter(joined.volumes));
    std::ranges::copy(group.homes, std::back_inserter(joined.homes));
  }
  std::erase_if(out.groups, is_of_the_job);
  out.groups.push_back(std::move(joined));
}

void add_left_behind(const schema::Node& node, const schema::Home& home, NodeData& out) {
  for (const schema::HomeData& data : copy_on(home, node.id())->data()) {
    if (is_path_of_the_host(node, data) && (!can_leave_as_path(node, data) || home.job_id().empty()))
      out.left_behind.emplace_back(home.namespace_(), std::format("{} {} of {}", data.kind(), data.name(),
                                                                  home.job_id().empty() ? "no service" : home.name()));
  }
}

// Only a service takes a host path along.
bool is_path_without_job(const schema::Home& home) {
  return home.job_id().empty() && std::ranges::none_of(home.copies(0).data(), is_managed_volume);
}

bool has_usable_data(const schema::HomeCopy* copy, const schema::HomeData& data) {
  return copy != nullptr && std::ranges::any_of(copy->data(), [&](const schema::HomeData& one) {
           return is_same_data(one, data) && one.fault().empty() && one.moved_to().empty();
         });
}

// A move would stop the instance, and a handover to its standby copy does not.
bool leaves_by_handover(const state::Snapshot& snapshot, const VolumeGroup& data) {
  if (data.homes.size() != 1) return false;
  const schema::Home& home = data.homes.front();
  const auto view = snapshot.job(home.namespace_(), home.job_id());
  if (!view || view->stop()) return false;

  const schema::Job job = view->decode();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  return group != nullptr && group->count() == 1 && model::standby_policy(job, *group).overlaps &&
         tables::kStandbys.find_or_new(snapshot, home_key(home)).row.has_moment();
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

schema::VolumeMove rowless_move_from(const std::string& node_id, const std::string& space, const std::string& kind,
                                     const std::string& name) {
  schema::VolumeMove move = move_from(node_id, space, kind == model::kHostPath ? plain_host_path(name) : name, "");
  if (kind != model::kNamedVolume) move.set_kind(kind);
  move.set_source_id(rowless_id(node_id, move));
  return move;
}

bool has_unusable_copy(const schema::Node& node, const schema::VolumeMove& move) {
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
  return std::ranges::any_of(tables::kVolumeMoves.list(snapshot), leaves) ||
         !data_of_drain(snapshot, node).groups.empty();
}

bool is_moved_data(const schema::VolumeMove& move, const schema::Home& home, const schema::HomeData& data) {
  if (home.namespace_() != move.space() || data.kind() != moved_kind(move)) return false;
  if (data.kind() == model::kHostPath) return kernel::path_lies_in(plain_host_path(data.name()), move.name());
  return data.name() == move.name();
}

bool is_on_its_way(const state::Snapshot& snapshot, const schema::Home& home, const schema::HomeData& data) {
  return std::ranges::any_of(tables::kVolumeMoves.list(snapshot), [&](const schema::VolumeMove& move) {
    return move.status() == kMoveRunning && move.source_node_id() == home.copies(0).node_id() &&
           is_moved_data(move, home, data);
  });
}

std::string node_with_newer_copy(const state::Snapshot& snapshot, std::string_view space, std::string_view node_id,
                                 const schema::HomeData& data) {
  std::string newer;
  for (const schema::Home& home : homes_with(snapshot, space, {data.kind(), data.name()})) {
    const schema::HomeCopy* newest = home_copy(snapshot, home);
    if (home.copies(0).node_id() == node_id) return "";
    if (has_usable_data(copy_on(home, node_id), data) && has_usable_data(newest, data) && !newest->emptied())
      newer = newest->node_id();
  }
  return newer;
}

std::string node_with_newer_copy(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  schema::HomeData data;
  data.set_kind(moved_kind(move));
  data.set_name(move.name());
  return node_with_newer_copy(snapshot, move.space(), move.source_node_id(), data);
}

NodeData node_data(const state::Snapshot& snapshot, const schema::Node& node) {
  NodeData out;
  for (const auto& volume : tables::kHostVolumesByNode.list(snapshot, node.id())) {
    if (volume.state() == kIncoming || volume.state() == kMoved || volume.state() == "pending") continue;

    schema::VolumeMove move = move_from(node.id(), volume.namespace_(), volume.name(), volume.id());
    if (node_with_newer_copy(snapshot, move).empty()) out.groups.push_back({{std::move(move)}});
  }

  std::vector<schema::Home> homes;
  for (const schema::Home& home : homes_on(snapshot, node.id())) {
    add_left_behind(node, home, out);
    const schema::HomeCopy* copy = home_copy(snapshot, home);
    if (copy != nullptr && copy->node_id() == node.id() && !is_path_without_job(home))
      homes.push_back(without_unused_paths(snapshot, node, home));
  }
  for (const schema::Home& home : homes) add_home_to_groups(node, homes, home, out);
  for (const schema::Home& home : homes) join_groups_kept_together(snapshot, home, out);

  std::erase_if(out.groups, [&](const VolumeGroup& group) {
    const schema::VolumeMove& volume = group.volumes[0];
    const bool of_service = std::ranges::any_of(group.homes, [](const auto& home) { return !home.job_id().empty(); });
    if (of_service || (std::ranges::none_of(group.homes, is_of_every_node) && !system_job_writes(snapshot, volume)))
      return false;

    out.left_behind.emplace_back(volume.space(),
                                 std::format("{} {} of a system job", moved_kind(volume), volume.name()));
    return true;
  });
  return out;
}

NodeData data_of_drain(const state::Snapshot& snapshot, const schema::Node& node) {
  const auto stays = [&](const schema::VolumeMove& volume) {
    const auto move = tables::kVolumeMoves.find(snapshot, volume.source_id());
    return move && move->left_behind() && move->drain_time() >= node.last_drain().started_at();
  };

  NodeData data = node_data(snapshot, node);
  for (VolumeGroup& group : data.groups) std::erase_if(group.volumes, stays);
  std::erase_if(data.groups,
                [&](const VolumeGroup& group) { return group.volumes.empty() || leaves_by_handover(snapshot, group); });
  return data;
}

}  // namespace steppe::volumes
