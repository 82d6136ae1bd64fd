#include "agent/volumes/sets/data_set.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/disks/disk_fault.h"
#include "agent/model/update_kind.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/backup_payload.h"
#include "agent/volumes/sets/set_members.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

bool is_present(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = find_node(snapshot, node_id);
  return node && node->status() != state::NodeStatus::kDown && node->status() != state::NodeStatus::kDisconnected;
}

bool has_volume(const auto& volumes, const schema::HomeData& data) {
  return std::ranges::any_of(volumes, [&](const schema::MomentVolume& one) { return is_same_data(one.data(), data); });
}

constexpr Duration kLongestCopyInterval = std::chrono::hours(1);

void put_copied_home_first(const state::Snapshot& snapshot, std::vector<schema::Home>& homes) {
  if (homes.size() < 2) return;
  const auto copied = std::ranges::find_if(homes, [&](const schema::Home& home) {
    return tables::kStandbys.find_or_new(snapshot, home_key(home)).row.has_moment();
  });
  if (copied != homes.end()) std::rotate(homes.begin(), copied, copied + 1);
}

// ---- State ----

void note_state(DataSet& set, DataState state, std::string cause) {
  if (state <= set.state) return;
  set.state = state;
  set.cause = std::move(cause);
}

// Returns whether there are any.
bool add_running_moves(const state::Snapshot& snapshot, const schema::Home& home, DataSet& set) {
  const schema::HomeCopy& copy = home.copies(0);
  bool found = false;
  for (const schema::HomeData& data : copy.data()) {
    if (data.kind() == model::kStickyDisk) continue;
    std::string id = data.volume_id();
    if (id.empty()) id = rowless_move_from(copy.node_id(), home.namespace_(), data.kind(), data.name()).source_id();
    if (tables::kVolumeMoves.find_or_new(snapshot, id).row.status() != kMoveRunning) continue;

    set.moves.insert(std::move(id));
    found = true;
  }
  return found;
}

// An instance that does not wait for its home starts empty on another node.
bool has_left_its_data(const schema::Home& home, const schema::Standby& standby) {
  const schema::HomeCopy* source = copy_on(home, standby.moment().node_id());
  return source != nullptr && source != &home.copies(0) && !source->released() && source->moved_to().empty() &&
         !home.copies(0).restored();
}

void note_state_of_home(const state::Snapshot& snapshot, const schema::Home& home, DataSet& set) {
  using enum DataState;
  const char* alone = home.job_id().empty() ? "the volume" : "the instance";
  const std::string who = set.homes.size() == 1 ? alone : home.name();
  const schema::HomeCopy* copy = home_copy(snapshot, home);
  if (copy == nullptr) return note_state(set, kHomeless, who + " has no home");

  if (!is_present(snapshot, copy->node_id())) note_state(set, kAway, std::format("node {} is down", copy->node_name()));
  if (has_lost_data(snapshot, home)) note_state(set, kLost, who + " has lost its data");
  if (copy->node_id() != set.node_id()) note_state(set, kSplit, who + " has its data on another node");
  if (has_left_its_data(home, set.standby))
    note_state(set, kStrayed, who + " has started without its data of node " + set.standby.moment().node_name());
  if (add_running_moves(snapshot, home, set)) note_state(set, kMoving, "a volume of " + who + " is being moved");
}

// The restore of a backup of one instance is installed under the key of that instance, which need not be the set's key.
bool is_being_installed(const state::Snapshot& snapshot, const DataSet& set) {
  const auto runs = [](const schema::Standby& row) { return row.failover().status() == kFailoverRunning; };
  for (const std::string& job : set.whole_jobs) {
    if (std::ranges::any_of(tables::kStandbys.list(snapshot, key_of({set.instance.namespace_(), job, ""})), runs))
      return true;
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

void add_repositories(const state::Snapshot& snapshot, const schema::Home& home, DataSet& set) {
  const std::string own = repository_of(home).path();
  for (const std::string& path : {own, restic::repository_beside_dumps(own)}) {
    if (auto row = tables::kBackupRepositories.find(snapshot, path)) set.repositories.push_back(*std::move(row));
  }
}

// Returns a home without copies if there is no row.
schema::Home home_by_key(const state::Snapshot& snapshot, std::string_view key) {
  if (auto home = tables::kHomes.find(snapshot, key); home && !home->copies().empty()) return *std::move(home);

  std::vector<std::string_view> parts = split(key, '\0');
  parts.resize(3);
  schema::Home home;
  home.set_namespace_(std::string(parts[0]));
  home.set_job_id(std::string(parts[1]));
  home.set_name(std::string(parts[2]));
  home.set_task_group(tables::kStandbys.find_or_new(snapshot, key).row.instance().task_group());
  return home;
}

}  // namespace

Result<> DataSet::check(DataAction action) const {
  if (allows(action)) return {};
  return {Code::kDenied, cause};
}

bool DataSet::has_instance(std::string_view job_id, std::string_view alloc_name) const {
  const auto is_it = [&](const auto& one) { return one.job_id() == job_id && one.name() == alloc_name; };
  return whole_jobs.contains(std::string(job_id)) || is_it(instance) || std::ranges::any_of(homes, is_it);
}

DataSet data_set(const state::Snapshot& snapshot, std::string_view key) {
  const schema::Home own = home_by_key(snapshot, key);
  SetMembers members = members_with(snapshot, own);
  DataSet set{.whole_jobs = std::move(members.whole_jobs), .homes = std::move(members.homes)};
  put_copied_home_first(snapshot, set.homes);

  const std::vector<schema::Home> alone{own};
  const std::vector<schema::Home>& homes = set.homes.empty() ? alone : set.homes;
  set.instance = instance_of(homes.front());
  set.standby = tables::kStandbys.find_or_new(snapshot, set.key()).row;
  const bool goes_by_owner = set.instance.job_id().empty() || set.whole_jobs.contains(set.instance.job_id());
  set.name = goes_by_owner ? owner_of(homes.front()) : set.instance.name();
  set.policy = common_policy(snapshot, homes);

  for (const schema::Home& home : homes) add_repositories(snapshot, home, set);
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

schema::MomentRequest copy_request(const state::Snapshot& snapshot, const DataSet& set) {
  std::vector<schema::Home> homes = set.homes;
  if (homes.size() > 1 && set.policy.wanted != false)
    std::erase_if(homes, [&](const schema::Home& home) { return owners_word(snapshot, home).copy == false; });

  schema::MomentRequest request = moment_request(snapshot, homes);
  *request.mutable_instance() = set.instance;
  if (set.policy.wanted == true) return request;

  auto& all = *request.mutable_volumes();
  const auto has_no_changes = [](const schema::MomentVolume& volume) { return is_unchanged(volume.data()); };
  all.erase(std::remove_if(all.begin(), all.end(), has_no_changes), all.end());
  if (!std::ranges::all_of(all, is_managed_volume, &schema::MomentVolume::data))
    request.set_max_bytes(kLargestUnaskedPath.count);
  return request;
}

// The share of the time for which tasks are paused stays the same, as far as a limit on the loss allows.
Duration copy_interval(const DataSet& set) {
  const model::StandbyPolicy& policy = set.policy;
  if (Duration(set.standby.paused()) <= policy.max_pause) return policy.interval;

  const int64_t factor = (set.standby.paused() + policy.max_pause.count() - 1) / policy.max_pause.count();
  Duration longest = kLongestCopyInterval;
  if (policy.max_loss) longest = std::min(longest, (*policy.max_loss - policy.lease.value_or(Duration())) / 2);
  return std::max(policy.interval, std::min(factor * policy.interval, longest));
}

std::vector<state::AllocView> allocs_of(const state::Snapshot& snapshot, const DataSet& set) {
  std::set<std::string> jobs = set.whole_jobs;
  jobs.insert(set.instance.job_id());
  for (const schema::Home& home : set.homes) jobs.insert(home.job_id());
  jobs.erase("");

  std::vector<state::AllocView> allocs;
  for (const std::string& job : jobs) {
    for (const state::AllocView& alloc :
         snapshot.allocs_by_job(set.instance.namespace_(), job, state::Incarnation::kAny)) {
      if (set.has_instance(job, alloc.name())) allocs.push_back(alloc);
    }
  }
  return allocs;
}

std::vector<state::AllocView> visitors_of(const state::Snapshot& snapshot, const DataSet& set, std::string_view node_id,
                                          Access access) {
  const Result<NodeId> node = NodeId::parse(node_id);
  if (!node.ok()) return {};

  std::vector<schema::HomeData> all;
  for (const schema::Home& home : set.homes) std::ranges::move(data_to_save(snapshot, home), std::back_inserter(all));

  std::map<const void*, schema::Job> jobs;  // by identity; never iterated
  std::vector<state::AllocView> allocs = snapshot.allocs_by_node(*node);
  std::erase_if(allocs, [&](const state::AllocView& alloc) {
    if (alloc.ns() != set.instance.namespace_() || set.has_instance(alloc.job_id(), alloc.name())) return true;
    const auto [known, added] = jobs.try_emplace(alloc.job().identity());
    if (added) known->second = alloc.job().decode();

    const schema::Job& job = known->second;
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    return group == nullptr || std::ranges::none_of(all, [&](const schema::HomeData& data) {
             return !is_unchanged(data) && mounts(job, *group, data, access);
           });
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
  const schema::MomentRequest wanted = copy_request(snapshot, set);
  return !moment.left_out().empty() || std::ranges::any_of(wanted.volumes(), [&](const schema::MomentVolume& volume) {
    return !is_unchanged(volume.data()) && !has_volume(moment.volumes(), volume.data());
  });
}

bool is_starting_up(const state::Snapshot& snapshot, const DataSet& set) {
  return std::ranges::any_of(allocs_of(snapshot, set), [&](const state::AllocView& alloc) {
    if (alloc.terminal() || alloc.healthy().has_value()) return false;
    const auto deployment = snapshot.deployment(alloc.deployment_id());
    return deployment && deployment->active();
  });
}

}  // namespace steppe::volumes
