#include "agent/monitoring/conditions/volume_conditions.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/node.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/rows.h"
#include "init/base/assert.h"

namespace steppe::conditions {
namespace {

constexpr Duration kCancelledDrainShown = std::chrono::hours(24);
constexpr Duration kVolumeUsersLook = std::chrono::seconds(15);  // a job's changes do not mark its node

bool mounts_host_volume(const state::AllocView& alloc, const std::string& name) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, std::string(alloc.task_group()));
  if (group == nullptr) return false;

  const std::string instance = alloc.name();
  const std::string index = instance.substr(std::min(instance.rfind('['), instance.size()));
  return std::ranges::any_of(group->volumes(), [&](const auto& entry) {
    const schema::VolumeRequest& block = entry.second;
    return block.type() != "csi" && block.source() + (block.per_alloc() ? index : "") == name;
  });
}

// Returns the jobs that keep data in the move's volume, or that the move has stopped.
std::set<std::string> jobs_with_data_in(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  std::set<std::string> jobs;
  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    const schema::HomeCopy* copy = volumes::copy_on(home, move.source_node_id());
    if (copy == nullptr || copy->released() || !snapshot.job(home.namespace_(), home.job_id())) continue;

    const auto is_volume = [&](const schema::HomeData& data) { return volumes::is_moved_data(move, home, data); };
    if (std::ranges::any_of(copy->data(), is_volume)) jobs.insert(home.job_id());
  }

  for (const auto& alloc : snapshot.allocs_by_node(NodeId::parse(move.source_node_id()).value_or(NodeId()))) {
    if (alloc.ns() == move.space() && std::ranges::contains(move.instances(), alloc.name()))
      jobs.emplace(alloc.job_id());
  }
  return jobs;
}

std::set<std::string> jobs_using(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  std::set<std::string> jobs = jobs_with_data_in(
      snapshot, volumes::move_from(volume.node_id(), volume.namespace_(), volume.name(), volume.id()));

  // Readers and batch jobs have no home. A run's conditions are shown with its parent.
  for (const auto& alloc : snapshot.allocs_by_node(NodeId::parse(volume.node_id()).value_or(NodeId()))) {
    const auto job = snapshot.job(alloc.ns(), alloc.job_id());
    if (!job || job->stop() || alloc.ns() != volume.namespace_()) continue;
    if (alloc.terminal() && alloc.client_status() != state::ClientStatus::kFailed) continue;
    if (mounts_host_volume(alloc, volume.name())) jobs.emplace(job->parent_id().empty() ? job->id() : job->parent_id());
  }
  return jobs;
}

void set_volume(schema::Condition& condition, steps::Named volume, const std::set<std::string>& jobs) {
  // The tracker would take a condition with a job's id for one of that job's examination.
  STEPPE_ASSERT(condition.job_id().empty());
  condition.set_subject(one_line(title_in(volume.space, std::format("volume {}", volume.id)), 300));
  condition.set_namespace_(std::string(volume.space));
  condition.mutable_used_by()->Assign(jobs.begin(), jobs.end());
}

void add_move(const state::Snapshot& snapshot, const Kind& kind, const schema::VolumeMove& move, Findings& out,
              const Diagnosis& diagnosis) {
  Finding& found = out.add(kind, volumes::move_key(move), diagnosis);
  set_volume(found.condition, {move.space(), move.name()}, jobs_with_data_in(snapshot, move));
}

std::optional<schema::HostVolume> dynamic_volume(const state::Snapshot& snapshot, const schema::Node& node,
                                                 const std::string& name) {
  const auto offered = node.host_volumes().find(name);
  if (offered == node.host_volumes().end() || offered->second.id().empty()) return std::nullopt;
  return tables::kHostVolumes.find(snapshot, offered->second.id());
}

std::string move_end_name(const state::Snapshot& snapshot, const std::string& node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node ? std::string(node->name()) : node_id.substr(0, 8);
}

bool has_failed_drain(const state::Snapshot& snapshot, const schema::VolumeMove& move, WallTime now) {
  const auto view = volumes::find_node(snapshot, move.source_node_id());
  if (!move.given_up() || !view) return false;

  const schema::Node node = view->decode();
  const auto& meta = node.last_drain().meta();
  if (meta.contains(volumes::kMoveDataMeta) && meta.at(volumes::kMoveDataMeta) == volumes::kMoveFailed)
    return move.drain_time() >= node.last_drain().started_at() &&
           now - WallTime{move.end_time()} < kCancelledDrainShown;
  return node.last_drain().updated_at() == move.drain_time() && volumes::has_data_to_move(snapshot, node);
}

void examine_failed_move(const state::Snapshot& snapshot, const schema::VolumeMove& move, WallTime now, Findings& out) {
  const std::string target = move_end_name(snapshot, move.target_node_id());
  if (has_failed_drain(snapshot, move, now)) {
    add_move(snapshot, kVolumeMoveFailed, move, out,
             {std::format("the drain of node {} could not move volume {}: {}",
                          move_end_name(snapshot, move.source_node_id()), move.name(), move.error()),
              "remove the cause, and repeat " + steps::drain_with_data(move.source_node_id())});
  } else if (volumes::has_work_left(move) ||
             (!move.target_id().empty() && snapshot.item(tables::kHostVolumes, move.target_id()))) {
    add_move(snapshot, kVolumeMoveFailed, move, out,
             {std::format("a failed move has left a second copy of volume {} on node {}: {}", move.name(), target,
                          move.error()),
              "bring both nodes back; a copy that remains then may hold data, so look at it before you delete it"});
  }
}

}  // namespace

void examine_full_volumes(const state::Snapshot& snapshot, const schema::Node& node, WallTime now, Findings& out) {
  for (const auto& [key, lacks] : node.attributes()) {
    if (!key.starts_with(volumes::kFullVolumeAttributes)) continue;

    const std::string name = key.substr(volumes::kFullVolumeAttributes.size());
    const std::string cause =
        std::format("volume {} has used {}% or more of its {}", name, volumes::kFullVolumePercent, lacks);
    const std::optional<schema::HostVolume> volume = dynamic_volume(snapshot, node, name);
    if (!volume) {
      out.add(kVolumeFull, name, {cause, "delete files in it, or enlarge its file system"});
      continue;
    }

    const Advice advice = "delete files in it, or raise its `capacity_min` with " +
                          steps::change_volume({volume->namespace_(), volume->id()});
    Finding& found = out.add(kVolumeFull, name, {std::format("{} on node {}", cause, node.name()), advice});
    set_volume(found.condition, {volume->namespace_(), volume->name()}, jobs_using(snapshot, *volume));
    out.before(now, now + kVolumeUsersLook);
  }
}

void examine_moves(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  for (const auto& move : tables::kVolumeMoves.list(snapshot)) {
    if (move.status() == volumes::kMoveFailed) examine_failed_move(snapshot, move, now, out);
    if (move.status() != volumes::kMoveRunning || move.instances().empty()) continue;

    const steps::Named volume{move.space(), move.name()};
    const std::string kind = volumes::moved_kind(move), volume_id = move.named() ? "" : move.source_id();
    add_move(
        snapshot, kVolumeMoving, move, out,
        {std::format("the jobs of volume {} are stopped while it moves to node {}", move.name(),
                     move_end_name(snapshot, move.target_node_id())),
         steps::follow_move(volume, move.source_node_id()) + " follows it; " +
             steps::cancel_move({volume, move.source_node_id(), kind, volume_id}) + " starts them on the old copy"});
  }
}

}  // namespace steppe::conditions
