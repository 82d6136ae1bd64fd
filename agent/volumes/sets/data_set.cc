#include "agent/volumes/sets/data_set.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/disks/disk_fault.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

bool is_present(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = find_node(snapshot, node_id);
  return node && node->status() != state::NodeStatus::kDown && node->status() != state::NodeStatus::kDisconnected;
}

// Only a move leaves a dynamic volume without an id, and then it has no path either.
bool is_managed_volume(const schema::HomeData& data) {
  return data.kind() == model::kNamedVolume ||
         (data.kind() == model::kHostVolume && (!data.volume_id().empty() || data.path().empty()));
}

bool has_volume(const auto& volumes, const schema::HomeData& data) {
  return std::ranges::any_of(volumes, [&](const schema::MomentVolume& one) { return is_same_data(one.data(), data); });
}

model::StandbyPolicy policy_of_group(const schema::Job& job, std::string_view name) {
  const schema::TaskGroup* group = model::find_group(job, name);
  return group == nullptr ? model::StandbyPolicy() : model::standby_policy(job, *group);
}

// ---- Members ----

struct VolumeUser {
  schema::Home home;
  std::vector<schema::HomeData> volumes;

  VolumeUser(const state::Snapshot& snapshot, schema::Home its_home)
      : home(std::move(its_home)), volumes(data_at_stake(snapshot, home)) {
    std::erase_if(volumes, std::not_fn(is_managed_volume));
  }

  bool shares_with(const VolumeUser& other) const {
    return std::ranges::find_first_of(volumes, other.volumes, is_same_data) != volumes.end();
  }
};

// Returns the job's other homes on the same node. A drain moves volumes one by one, so one that has partly followed counts.
std::vector<schema::Home> neighbours_of(const state::Snapshot& snapshot, const schema::Home& own) {
  const std::string& node_id = own.copies(0).node_id();
  const auto has_moved_here = [&](const schema::HomeCopy& copy) {
    return std::ranges::contains(copy.data(), node_id, &schema::HomeData::moved_to);
  };

  std::vector<schema::Home> homes;
  for (const schema::HomeCopy& copy : own.copies()) {
    if (copy.node_id() != node_id && !has_moved_here(copy)) continue;
    for (schema::Home& home : homes_of_job_on(snapshot, copy.node_id(), own.namespace_(), own.job_id())) {
      if (home.name() == own.name() || home.copies(0).node_id() != copy.node_id()) continue;
      if (copy.node_id() == node_id || has_moved_here(home.copies(0))) homes.push_back(std::move(home));
    }
  }
  return homes;
}

// Returns the home with all that share a volume with it, also by way of others, sorted by name.
std::vector<schema::Home> homes_that_share(const state::Snapshot& snapshot, const schema::Job& job,
                                           const schema::Home& own) {
  std::vector<VolumeUser> others;
  for (schema::Home& home : neighbours_of(snapshot, own)) {
    if (policy_of_group(job, home.task_group()) == policy_of_group(job, own.task_group()))
      others.emplace_back(snapshot, std::move(home));
  }
  if (others.empty()) return {own};

  std::vector<schema::Home> homes;
  for (std::vector pending{VolumeUser(snapshot, own)}; !pending.empty();) {
    VolumeUser next = std::move(pending.back());
    pending.pop_back();
    const auto shares = [&](const VolumeUser& other) { return next.shares_with(other); };
    std::ranges::copy_if(others, std::back_inserter(pending), shares);
    std::erase_if(others, shares);
    homes.push_back(std::move(next.home));
  }
  std::ranges::sort(homes, {}, &schema::Home::name);
  return homes;
}

void put_anchor_first(const state::Snapshot& snapshot, std::vector<schema::Home>& homes) {
  if (homes.size() < 2) return;
  const auto anchor = std::ranges::find_if(homes, [&](const schema::Home& home) {
    return tables::kStandbys.find_or_new(snapshot, home_key(home)).row.has_moment();
  });
  if (anchor != homes.end()) std::rotate(homes.begin(), anchor, anchor + 1);
}

// ---- State ----

void note_state(DataSet& set, DataState state, std::string cause) {
  if (state <= set.state) return;
  set.state = state;
  set.cause = std::move(cause);
}

bool is_being_moved(const state::Snapshot& snapshot, const schema::Home& home) {
  const schema::HomeCopy& copy = home.copies(0);
  return std::ranges::any_of(copy.data(), [&](const schema::HomeData& data) {
    if (data.kind() == model::kStickyDisk) return false;
    std::string id = data.volume_id();
    if (id.empty()) id = rowless_move_from(copy.node_id(), home.namespace_(), data.kind(), data.name()).source_id();
    return tables::kVolumeMoves.find_or_new(snapshot, id).row.status() == kMoveRunning;
  });
}

// An instance that does not wait for its home starts empty on another node.
bool has_left_its_data(const schema::Home& home, const schema::Standby& standby) {
  const schema::HomeCopy* source = copy_on(home, standby.moment().node_id());
  return source != nullptr && source != &home.copies(0) && !source->released() && source->moved_to().empty() &&
         !home.copies(0).restored();
}

void note_state_of_home(const state::Snapshot& snapshot, const schema::Home& home, DataSet& set) {
  using enum DataState;
  const std::string who = set.homes.size() == 1 ? "the instance" : home.name();
  const schema::HomeCopy* copy = home_copy(snapshot, home);
  if (copy == nullptr) return note_state(set, kHomeless, who + " has no home");

  if (!is_present(snapshot, copy->node_id())) note_state(set, kAway, std::format("node {} is down", copy->node_name()));
  if (has_lost_data(snapshot, home)) note_state(set, kLost, who + " has lost its data");
  if (copy->node_id() != set.node_id()) note_state(set, kSplit, who + " has its data on another node");
  if (has_left_its_data(home, set.standby))
    note_state(set, kStrayed, who + " has started without its data of node " + set.standby.moment().node_name());
  if (is_being_moved(snapshot, home)) note_state(set, kMoving, "a volume of " + who + " is being moved");
}

// The restore of a backup of one instance is installed under the key of that instance, which need not be the anchor.
bool is_being_installed(const state::Snapshot& snapshot, const DataSet& set) {
  const auto runs = [](const schema::Standby& row) { return row.failover().status() == kFailoverRunning; };
  if (set.is_whole_job) {
    const std::string job = key_of({set.anchor.namespace_(), set.anchor.job_id(), ""});
    return std::ranges::any_of(tables::kStandbys.list(snapshot, job), runs);
  }
  return runs(set.standby) || std::ranges::any_of(set.homes, [&](const schema::Home& home) {
           return runs(tables::kStandbys.find_or_new(snapshot, home_key(home)).row);
         });
}

void find_state(const state::Snapshot& snapshot, DataSet& set) {
  using enum DataState;
  if (set.homes.empty()) note_state(set, kHomeless, "the instance has no home");
  for (const schema::Home& home : set.homes) note_state_of_home(snapshot, home, set);
  if (const auto node = find_node(snapshot, set.node_id()); node && model::has_failing_disk(node->decode()))
    note_state(set, kFailing, std::format("a disk of node {} is failing", node->name()));
  set.home_state = set.state;

  const auto is_restored = [](const schema::BackupRepository& row) {
    return row.restore().status() == "running" && row.restore().beside().empty();
  };
  if (std::ranges::any_of(set.repositories, is_restored)) note_state(set, kRestoring, "it is being restored");
  if (is_being_installed(snapshot, set)) note_state(set, kInstalling, "it is failing over already");
}

void add_repository(const state::Snapshot& snapshot, const std::string& instance, DataSet& set) {
  const std::string path = restic::home_repository(set.anchor.namespace_(), set.anchor.job_id(), instance);
  if (auto row = tables::kBackupRepositories.find(snapshot, path)) set.repositories.push_back(*std::move(row));
}

}  // namespace

Result<> DataSet::check(DataAction action) const {
  if (allows(action)) return {};
  return {Code::kDenied, cause};
}

DataSet data_set(const state::Snapshot& snapshot, std::string_view key) {
  std::vector<std::string_view> parts = split(key, '\0');
  parts.resize(3);
  const auto view = snapshot.job(parts[0], parts[1]);
  const schema::Job job = view ? view->decode() : schema::Job();

  DataSet set{.is_whole_job = view && model::stays_together(job)};
  if (set.is_whole_job) set.homes = homes_kept_together(snapshot, parts[0], parts[1]);
  if (const auto own = tables::kHomes.find(snapshot, key); own && !own->copies().empty() && set.homes.empty())
    set.homes = homes_that_share(snapshot, job, *own);
  put_anchor_first(snapshot, set.homes);

  set.anchor.set_namespace_(std::string(parts[0]));
  set.anchor.set_job_id(std::string(parts[1]));
  set.anchor.set_name(std::string(parts[2]));
  if (!set.homes.empty()) set.anchor = instance_of(set.homes.front());
  set.standby = tables::kStandbys.find_or_new(snapshot, set.key()).row;
  if (set.homes.empty()) set.anchor.set_task_group(set.standby.instance().task_group());
  set.name = set.is_whole_job ? job.id() : set.anchor.name();
  set.policy = policy_of_group(job, set.anchor.task_group());

  add_repository(snapshot, set.anchor.name(), set);
  for (size_t i = 1; i < set.homes.size(); ++i) add_repository(snapshot, set.homes[i].name(), set);
  find_state(snapshot, set);
  return set;
}

DataSet data_set(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  return data_set(snapshot, key_of({alloc.ns(), alloc.job_id(), alloc.name()}));
}

std::vector<DataSet> data_sets(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes) {
  std::vector<DataSet> sets;
  std::set<std::string> seen;
  for (const schema::Home& home : homes) {
    if (seen.contains(home_key(home))) continue;
    DataSet set = data_set(snapshot, home_key(home));
    if (seen.contains(set.key())) continue;

    for (const schema::Home& member : set.homes) seen.insert(home_key(member));
    sets.push_back(std::move(set));
  }
  return sets;
}

bool lacks_its_data(const state::Snapshot& snapshot, const schema::Home& home) {
  DataSet alone{.homes = {home}};
  note_state_of_home(snapshot, home, alone);
  alone.home_state = alone.state;
  return alone.lacks_its_data();
}

schema::MomentRequest moment_request(const state::Snapshot& snapshot, const DataSet& set) {
  schema::MomentRequest request;
  *request.mutable_instance() = set.anchor;
  if (!set.homes.empty()) request = moment_request(snapshot, set.homes.front());

  for (size_t i = 1; i < set.homes.size(); ++i) {
    const schema::MomentRequest its = moment_request(snapshot, set.homes[i]);
    for (const schema::MomentVolume& volume : its.volumes()) {
      if (!has_volume(request.volumes(), volume.data())) *request.add_volumes() = volume;
    }
  }
  return request;
}

std::vector<state::AllocView> allocs_of(const state::Snapshot& snapshot, const DataSet& set) {
  auto allocs = snapshot.allocs_by_job(set.anchor.namespace_(), set.anchor.job_id(), state::Incarnation::kAny);
  if (set.is_whole_job) return allocs;

  std::erase_if(allocs, [&](const state::AllocView& alloc) {
    const std::string name = alloc.name();
    return name != set.anchor.name() && !std::ranges::contains(set.homes, name, &schema::Home::name);
  });
  return allocs;
}

bool has_usable_copy(const state::Snapshot& snapshot, const DataSet& set) {
  const std::string& holder = set.standby.node_id();
  return set.standby.has_moment() && is_present(snapshot, holder) && state::check_floor(snapshot, holder).ok();
}

bool has_partial_copy(const state::Snapshot& snapshot, const DataSet& set) {
  if (!set.standby.has_moment()) return false;
  const schema::MomentManifest& moment = set.standby.moment();
  const schema::MomentRequest wanted = moment_request(snapshot, set);
  return !moment.left_out().empty() || std::ranges::any_of(wanted.volumes(), [&](const schema::MomentVolume& volume) {
    return is_managed_volume(volume.data()) && !has_volume(moment.volumes(), volume.data());
  });
}

bool is_starting_up(const state::Snapshot& snapshot, const DataSet& set) {
  return std::ranges::any_of(allocs_of(snapshot, set), [&](const state::AllocView& alloc) {
    if (alloc.terminal() || alloc.healthy().has_value()) return false;
    const auto deployment = snapshot.deployment(alloc.deployment_id());
    return deployment && deployment->active();
  });
}

bool is_same_data(const schema::HomeData& one, const schema::HomeData& other) {
  return one.kind() == other.kind() && one.name() == other.name();
}

}  // namespace steppe::volumes
