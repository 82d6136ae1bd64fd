#include "agent/server/standby/standby_rules.h"

#include <algorithm>
#include <format>
#include <functional>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/disks/disk_fault.h"
#include "agent/model/edge.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/node.pb.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/row_facts.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/sets/handover.h"
#include "agent/volumes/together_homes.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

constexpr size_t kMaxStandbyCandidates = 3;

// The copy of a volume without a job stays until the owner has accepted the loss of its home.
bool has_owner(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  const auto is_wanted = [&](const schema::Home& home) {
    return home.job_id().empty() ? volumes::has_lost_data(snapshot, home)
                                 : snapshot.job(home.namespace_(), home.job_id()).has_value();
  };
  return snapshot.job(set.instance.namespace_(), set.instance.job_id()) || std::ranges::any_of(set.homes, is_wanted);
}

std::string why_unfit(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (!set.allows(volumes::DataAction::kCopy)) return set.cause;
  const Result<> current = state::check_floor(snapshot, set.node_id());
  return current.ok() ? "" : current.error().message();
}

// A volume that had files in the last copy must still have some.
void expect_files(const schema::Standby& standby, schema::MomentRequest& request) {
  for (schema::MomentVolume& volume : *request.mutable_volumes()) {
    volume.set_has_files(std::ranges::any_of(standby.moment().volumes(), [&](const schema::MomentVolume& copied) {
      return copied.has_files() && volumes::is_same_data(copied.data(), volume.data());
    }));
  }
}

// What the instance needs of a node, but for its named volumes, which a standby copy does not touch.
volumes::VolumeGroup group_for_standby(const StandbyPlan& plan) {
  volumes::VolumeGroup group{.homes = plan.set.homes};
  for (const schema::MomentVolume& volume : plan.request.volumes()) {
    if (volume.host_volume().empty()) continue;
    group.volumes.emplace_back().set_name(volume.data().name());
  }
  return group;
}

bool waits_out_a_rollout(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  return std::ranges::any_of(allocs_of(snapshot, set), [&](const state::AllocView& alloc) {
    return !alloc.terminal() && scheduler::staying_on(snapshot, alloc.node_id()).contains(alloc.id());
  });
}

schema::Failover unasked_failover(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  schema::Failover failover;
  failover.set_node_id(set.standby.node_id());
  failover.set_automatic(true);
  failover.set_replace(holds_only_released_data(snapshot, set));
  return failover;
}

// Where no node judges an allocation's health, running is healthy.
bool is_serving(const state::AllocView& alloc) {
  if (alloc.terminal() || alloc.migrate() || alloc.client_status() != state::ClientStatus::kRunning) return false;
  return alloc.healthy().value_or(alloc.deployment_id().nil() && !state::has_deployment_status(alloc));
}

}  // namespace

StandbyPlan plan_standby(const state::Snapshot& snapshot, std::string_view key) {
  using enum StandbyPlan::Need;
  StandbyPlan plan{.set = volumes::data_set(snapshot, key)};
  const volumes::DataSet& set = plan.set;
  if (set.home_state == volumes::DataState::kHomeless && !has_owner(snapshot, set)) {
    plan.need = kDelete;
    return plan;
  }

  plan.unfit = why_unfit(snapshot, set);
  plan.wanted = set.policy.wanted.value_or(cluster_settings::kStandbyCopies.is_on(snapshot));
  if (!plan.unfit.empty()) return plan;

  // On any other node, a system job has its own volume in the copy's place.
  plan.request = volumes::copy_request(snapshot, set);
  if (plan.wanted && !set.policy.wanted) {
    plan.wanted =
        !state::is_edge(*volumes::find_node(snapshot, set.node_id())) && !volumes::is_of_every_node(set.homes.front());
  }
  plan.wanted = plan.wanted && !plan.request.volumes().empty();
  plan.need = plan.wanted ? kRefresh : kDelete;
  expect_files(set.standby, plan.request);

  // A copy from before the instance joined its set stays until the set's own replaces it.
  if (plan.wanted && set.key() != key)
    plan.need = set.standby.has_moment() && !volumes::has_partial_copy(snapshot, set) ? kDelete : kKeep;
  return plan;
}

Duration time_without_copy(const state::Snapshot& snapshot, const StandbyPlan& plan, WallTime now) {
  STEPPE_ASSERT(plan.need == StandbyPlan::Need::kRefresh);
  const volumes::DataSet& set = plan.set;
  const auto alloc = volumes::find_alloc(snapshot, set.homes.front().copies(0).alloc_id());
  if (!set.standby.has_moment() && !alloc) return set.policy.interval;

  const WallTime since{set.standby.has_moment() ? set.standby.copied_at() : alloc->create_time()};
  return std::clamp(now - since, Duration(), volumes::copy_interval(set));
}

std::vector<std::string> standby_candidates(const state::Snapshot& snapshot, const StandbyPlan& plan,
                                            const schema::Standby& standby) {
  STEPPE_ASSERT(plan.need == StandbyPlan::Need::kRefresh);
  const auto source = volumes::find_node(snapshot, plan.set.node_id());
  const volumes::VolumeGroup group = group_for_standby(plan);

  // The last copy's node needs only what has changed. On a node with an older home, a failover would meet its files.
  std::vector<MoveTarget> targets = move_targets(snapshot, group);
  std::ranges::stable_sort(targets, {}, [&](const MoveTarget& target) {
    return std::tuple(!target.refusal.empty(), volumes::copy_on(plan.set.homes.front(), target.node_id) != nullptr,
                      target.node_id != standby.node_id());
  });

  std::vector<std::string> candidates;
  for (const MoveTarget& target : targets) {
    const auto view = volumes::find_node(snapshot, target.node_id);
    if (view->id() == source->id() || view->pool() != source->pool()) continue;

    const schema::Node node = view->decode();
    if (model::has_failing_disk(node)) continue;
    if (model::is_edge(node) && !plan.set.policy.wanted) continue;
    if (target_refusal(snapshot, group, target.node_id).empty()) candidates.push_back(target.node_id);
    if (candidates.size() == kMaxStandbyCandidates) break;
  }
  return candidates;
}

Leases open_leases(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  Leases leases;
  for (const state::AllocView& alloc : allocs_of(snapshot, set)) {
    if (alloc.client_terminal() && alloc.client_status() != state::ClientStatus::kLost) continue;

    const schema::Job job = alloc.job().decode();
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    const std::optional<Duration> lease = group == nullptr ? std::nullopt : model::standby_policy(job, *group).lease;
    leases.longest = std::max(leases.longest, lease.value_or(Duration()));
    leases.all_leased = leases.all_leased && lease;
  }
  return leases;
}

Duration lease_with_margin(Duration lease) { return lease + lease / 10 + std::chrono::seconds(5); }

// A released copy is one that the owner has given up, unless another instance has come to use the same volume.
bool holds_only_released_data(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  const schema::Standby& standby = set.standby;
  const std::vector<schema::Home> there = volumes::homes_on(snapshot, standby.node_id());
  return std::ranges::all_of(standby.moment().volumes(), [&](const schema::MomentVolume& volume) {
    bool released = false;
    for (const schema::Home& other : there) {
      const schema::HomeCopy& copy = *volumes::copy_on(other, standby.node_id());
      if (std::ranges::none_of(copy.data(), std::bind_front(volumes::is_same_data, std::cref(volume.data())))) continue;
      const bool is_given_up = copy.released() || set.policy.overlaps;
      if (!is_given_up || !std::ranges::contains(set.homes, volumes::home_key(other), volumes::home_key)) return false;
      released = true;
    }
    return released;
  });
}

bool is_on_dead_disk(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (set.home_state != volumes::DataState::kFailing && set.home_state != volumes::DataState::kLost) return false;

  const schema::MomentRequest request = volumes::copy_request(snapshot, set);
  for (const model::FailingDisk& disk : model::failing_disks(volumes::find_node(snapshot, set.node_id())->decode())) {
    const auto is_on_it = [&](const schema::MomentVolume& volume) {
      if (disk.volume.empty()) return volumes::is_managed_volume(volume.data());
      return volume.data().kind() == model::kHostVolume && volume.data().name() == disk.volume;
    };
    if (std::ranges::any_of(request.volumes(), is_on_it)) return true;
  }
  return false;
}

std::optional<schema::Failover> automatic_failover(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                                   WallTime now) {
  if (!set.policy.is_automatic() || !set.allows(volumes::DataAction::kFailOverUnasked)) return std::nullopt;
  if (node_is_up(snapshot, set.node_id()) && !is_on_dead_disk(snapshot, set)) return std::nullopt;

  const auto is_missed = [&](const schema::Home& one) {
    return !volumes::data_at_stake(snapshot, one).empty() && !snapshot.job(one.namespace_(), one.job_id())->stop();
  };
  if (std::ranges::none_of(set.homes, is_missed)) return std::nullopt;
  if (!volumes::check_loss_is_agreed(snapshot, set, now).ok()) return std::nullopt;
  if (set.policy.overlaps) return unasked_failover(snapshot, set);
  if (waits_out_a_rollout(snapshot, set)) return std::nullopt;

  // Only a lease shows that the instance runs no longer. A node below the floor may not enforce it.
  const auto is_known = [&](const schema::Home& one) {
    const std::string& writer = one.copies(0).alloc_id();
    return writer.empty() || volumes::find_alloc(snapshot, writer) || !is_to_run(snapshot, one);
  };
  const bool enforced = state::check_floor(snapshot, set.node_id()).ok();
  const bool known = std::ranges::all_of(set.homes, is_known);
  if (!enforced || !known || !open_leases(snapshot, set).all_leased) return std::nullopt;
  return unasked_failover(snapshot, set);
}

std::optional<schema::Failover> planned_handover(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (!volumes::can_hand_over(snapshot, set) || !is_to_run(snapshot, set.homes.front())) return std::nullopt;

  // The scheduler places no successor beside an allocation that a deployment has yet to judge.
  if (volumes::is_starting_up(snapshot, set)) return std::nullopt;
  return unasked_failover(snapshot, set);
}

std::vector<schema::Home> homes_taken_back(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (!set.policy.overlaps || set.state != volumes::DataState::kAway) return {};
  if (set.standby.has_moment() || !set.standby.failover().automatic() ||
      set.standby.failover().node_id() != set.node_id())
    return {};

  std::vector<schema::Home> homes = set.homes;
  for (schema::Home& home : homes) {
    if (home.copies_size() < 2 || !is_to_run(snapshot, home)) return {};
    const schema::HomeCopy previous = home.copies(1);
    if (!node_is_up(snapshot, previous.node_id()) || !previous.moved_to().empty()) return {};

    home.mutable_copies(0)->set_released(true);
    volumes::make_newest(home, previous.node_id(), snapshot.index());
  }
  return homes;
}

std::vector<AllocId> relieved_allocs(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  std::vector<AllocId> relieved;
  if (!set.policy.overlaps || set.home_state == volumes::DataState::kHomeless) return relieved;

  const std::vector<state::AllocView> allocs = allocs_of(snapshot, set);
  for (const state::AllocView& alloc : allocs) {
    if (alloc.terminal() || alloc.migrate() || alloc.node_id().text() == set.node_id()) continue;
    const auto home = volumes::find_home(snapshot, alloc);
    if (!home || volumes::data_at_stake(snapshot, *home).empty()) continue;

    const auto succeeds_it = [&](const state::AllocView& other) {
      return other.name() == alloc.name() && other.node_id().text() == set.node_id() && is_serving(other);
    };
    const bool is_needed = scheduler::hands_over(snapshot, alloc) && std::ranges::none_of(allocs, succeeds_it);
    if (!is_needed && !volumes::is_at_home(snapshot, alloc)) relieved.push_back(alloc.id());
  }
  return relieved;
}

Result<> check_lease(const state::Snapshot& snapshot, const volumes::DataSet& set, const state::AllocView& alloc) {
  if (!set.allows(volumes::DataAction::kRun)) return {Code::kDenied, "the instance is failing over"};

  // An allocation that is being stopped at its home keeps its time to stop.
  const std::optional<schema::Home> home = volumes::find_home(snapshot, alloc);
  const bool replaced = alloc.terminal() || alloc.migrate() || alloc.client_status() == state::ClientStatus::kUnknown;
  if (home && replaced && home->copies(0).node_id() != alloc.node_id().text())
    return {Code::kDenied, "the instance has its home on node " + home->copies(0).node_name()};
  return {};
}

}  // namespace steppe::server
