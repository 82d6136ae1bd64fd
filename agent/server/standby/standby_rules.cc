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
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/together_homes.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

constexpr size_t kMaxStandbyCandidates = 3;

bool takes_standby_orders(const schema::Node& node) {
  return node.attributes().contains(volumes::kTakesStandbyAttribute);
}

bool is_copied_by_default(const schema::MomentVolume& volume) {
  return volume.data().kind() == model::kNamedVolume || !volume.host_volume().empty();
}

// Returns whether the rest is copied without the job's asking.
bool keep_default_volumes(schema::MomentRequest& request) {
  auto& all = *request.mutable_volumes();
  const auto is_unchanged = [](const schema::MomentVolume& volume) { return volumes::is_unchanged(volume.data()); };
  all.erase(std::remove_if(all.begin(), all.end(), is_unchanged), all.end());
  request.set_max_bytes(volumes::kLargestDefaultCopy.count);
  return !all.empty() && std::ranges::all_of(all, is_copied_by_default);
}

// An instance that does not wait for its home starts empty on another node, which must not replace the copy.
bool has_left_its_data(const schema::Home& home, const schema::Standby& standby) {
  const schema::HomeCopy* source = volumes::copy_on(home, standby.moment().node_id());
  return source != nullptr && source != &home.copies(0) && !source->released() && source->moved_to().empty() &&
         !home.copies(0).restored();
}

std::string why_unfit(const state::Snapshot& snapshot, const schema::Home& home, const schema::Standby& standby) {
  const schema::HomeCopy* copy = volumes::home_copy(snapshot, home);
  if (copy == nullptr) return "the instance has no home";
  if (!node_is_up(snapshot, copy->node_id())) return std::format("node {} is down", copy->node_name());

  const schema::Node node = volumes::find_node(snapshot, copy->node_id())->decode();
  if (!takes_standby_orders(node)) return std::format("node {} runs an earlier release", node.name());
  if (model::has_failing_disk(node)) return std::format("a disk of node {} is failing", node.name());
  if (volumes::has_lost_data(snapshot, home)) return "the instance has lost its data";
  if (has_left_its_data(home, standby))
    return std::format("the instance has started without its data of node {}", standby.moment().node_name());
  return {};
}

std::string why_any_is_unfit(const state::Snapshot& snapshot, const schema::Home& home,
                             const std::vector<schema::Home>& together, const schema::Standby& standby) {
  if (std::string why = why_unfit(snapshot, home, standby); !why.empty()) return why;

  for (const schema::Home& other : together) {
    if (std::string why = why_unfit(snapshot, other, standby); !why.empty()) return other.name() + ": " + why;
    if (other.copies(0).node_id() != home.copies(0).node_id()) return other.name() + " has its data on another node";
  }
  return {};
}

bool is_same_data(const schema::HomeData& one, const schema::HomeData& other) {
  return one.kind() == other.kind() && one.name() == other.name();
}

void add_volumes_of(const state::Snapshot& snapshot, const schema::Home& home, schema::MomentRequest& request) {
  const schema::MomentRequest its = volumes::moment_request(snapshot, home);
  for (const schema::MomentVolume& volume : its.volumes()) {
    const auto is_it = [&](const schema::MomentVolume& known) { return is_same_data(known.data(), volume.data()); };
    if (std::ranges::none_of(request.volumes(), is_it)) *request.add_volumes() = volume;
  }
}

// A volume that had files in the last copy must still have some.
void expect_files(const schema::Standby& standby, schema::MomentRequest& request) {
  for (schema::MomentVolume& volume : *request.mutable_volumes()) {
    volume.set_has_files(std::ranges::any_of(standby.moment().volumes(), [&](const schema::MomentVolume& copied) {
      return copied.has_files() && copied.data().kind() == volume.data().kind() &&
             copied.data().name() == volume.data().name();
    }));
  }
}

// What the instance needs of a node, but for its named volumes, which a standby copy does not touch.
volumes::VolumeGroup group_for_standby(const StandbyPlan& plan) {
  volumes::VolumeGroup group{.homes = {*plan.home}};
  for (const schema::MomentVolume& volume : plan.request.volumes()) {
    if (volume.host_volume().empty()) continue;
    group.volumes.emplace_back().set_name(volume.data().name());
  }
  return group;
}

bool waits_out_a_rollout(const state::Snapshot& snapshot, const schema::InstanceName& instance) {
  return std::ranges::any_of(allocs_of(snapshot, instance), [&](const state::AllocView& alloc) {
    return !alloc.terminal() && scheduler::staying_on(snapshot, alloc.node_id()).contains(alloc.id());
  });
}

}  // namespace

StandbyPlan plan_standby(const state::Snapshot& snapshot, std::string_view key, const schema::Standby& standby) {
  StandbyPlan plan{.home = tables::kHomes.find(snapshot, key)};
  const schema::InstanceName instance = plan.home ? volumes::instance_of(*plan.home) : standby.instance();
  const auto view = snapshot.job(instance.namespace_(), instance.job_id());
  if (!view && (!plan.home || volumes::home_copy(snapshot, *plan.home) == nullptr)) {
    plan.need = StandbyPlan::Need::kDelete;
    return plan;
  }

  const schema::Job job = view ? view->decode() : schema::Job();
  const schema::TaskGroup* group = model::find_group(job, instance.task_group());
  if (group != nullptr) plan.policy = model::standby_policy(job, *group);

  // A copy from before the job kept its groups together goes, since the one of all groups replaces it.
  const auto together = volumes::homes_kept_together(snapshot, instance.namespace_(), instance.job_id());
  if (!together.empty() && volumes::standby_key(snapshot, key) != key) {
    plan.need = StandbyPlan::Need::kDelete;
    return plan;
  }

  plan.unfit = plan.home ? why_any_is_unfit(snapshot, *plan.home, together, standby) : "the instance has no home";
  plan.wanted = plan.policy.wanted.value_or(cluster_settings::kStandbyCopies.is_on(snapshot));
  if (!plan.unfit.empty()) return plan;

  plan.request = volumes::moment_request(snapshot, *plan.home);
  for (const schema::Home& other : together) add_volumes_of(snapshot, other, plan.request);
  if (plan.wanted && !plan.policy.wanted) {
    const auto node = volumes::find_node(snapshot, plan.home->copies(0).node_id());
    plan.wanted = keep_default_volumes(plan.request) && !model::is_edge(node->decode());
  }
  plan.wanted = plan.wanted && !plan.request.volumes().empty();
  plan.need = plan.wanted ? StandbyPlan::Need::kRefresh : StandbyPlan::Need::kDelete;
  expect_files(standby, plan.request);
  return plan;
}

Duration time_without_copy(const state::Snapshot& snapshot, const StandbyPlan& plan, const schema::Standby& standby,
                           WallTime now) {
  STEPPE_ASSERT(plan.need == StandbyPlan::Need::kRefresh);
  const auto alloc = volumes::find_alloc(snapshot, plan.home->copies(0).alloc_id());
  if (!standby.has_moment() && !alloc) return plan.policy.interval;

  const WallTime since{standby.has_moment() ? standby.copied_at() : alloc->create_time()};
  return std::clamp(now - since, Duration(), plan.policy.interval);
}

std::vector<std::string> standby_candidates(const state::Snapshot& snapshot, const StandbyPlan& plan,
                                            const schema::Standby& standby) {
  STEPPE_ASSERT(plan.need == StandbyPlan::Need::kRefresh);
  const auto source = volumes::find_node(snapshot, plan.home->copies(0).node_id());
  const volumes::VolumeGroup group = group_for_standby(plan);

  // The last copy's node needs only what has changed. On a node with an older home, a failover would meet its files.
  std::vector<MoveTarget> targets = move_targets(snapshot, group);
  std::ranges::stable_sort(targets, {}, [&](const MoveTarget& target) {
    return std::tuple(!target.refusal.empty(), volumes::copy_on(*plan.home, target.node_id) != nullptr,
                      target.node_id != standby.node_id());
  });

  std::vector<std::string> candidates;
  for (const MoveTarget& target : targets) {
    const auto view = volumes::find_node(snapshot, target.node_id);
    if (view->id() == source->id() || view->pool() != source->pool()) continue;

    const schema::Node node = view->decode();
    if (!takes_standby_orders(node) || model::has_failing_disk(node)) continue;
    if (model::is_edge(node) && !plan.policy.wanted) continue;
    if (target_refusal(snapshot, group, target.node_id).empty()) candidates.push_back(target.node_id);
    if (candidates.size() == kMaxStandbyCandidates) break;
  }
  return candidates;
}

std::vector<state::AllocView> allocs_of(const state::Snapshot& snapshot, const schema::InstanceName& instance) {
  const bool all = volumes::keeps_groups_together(snapshot, instance.namespace_(), instance.job_id());
  std::vector<state::AllocView> allocs;
  for (const auto& alloc : snapshot.allocs_by_job(instance.namespace_(), instance.job_id(), state::Incarnation::kAny)) {
    if (all || alloc.name() == instance.name()) allocs.push_back(alloc);
  }
  return allocs;
}

Leases open_leases(const state::Snapshot& snapshot, const schema::InstanceName& instance) {
  Leases leases;
  for (const state::AllocView& alloc : allocs_of(snapshot, instance)) {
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
bool holds_only_released_data(const state::Snapshot& snapshot, const schema::Home& home,
                              const schema::Standby& standby) {
  std::set<std::string> own{volumes::home_key(home)};
  for (const schema::Home& other : volumes::homes_kept_together(snapshot, home.namespace_(), home.job_id()))
    own.insert(volumes::home_key(other));

  const std::vector<schema::Home> there = volumes::homes_on(snapshot, standby.node_id());
  return std::ranges::all_of(standby.moment().volumes(), [&](const schema::MomentVolume& volume) {
    bool released = false;
    for (const schema::Home& other : there) {
      const schema::HomeCopy& copy = *volumes::copy_on(other, standby.node_id());
      if (std::ranges::none_of(copy.data(), std::bind_front(is_same_data, std::cref(volume.data())))) continue;
      if (!copy.released() || !own.contains(volumes::home_key(other))) return false;
      released = true;
    }
    return released;
  });
}

std::optional<WallTime> uncopied_stop(const state::Snapshot& snapshot, const schema::Home& home,
                                      const schema::Standby& standby) {
  const schema::HomeCopy& copy = home.copies(0);
  const auto writer = volumes::find_alloc(snapshot, copy.alloc_id());
  if (!writer || writer->client_status() != state::ClientStatus::kComplete) return std::nullopt;

  int64_t ended_at = writer->modify_time();
  for (const state::AllocView& alloc : allocs_of(snapshot, volumes::instance_of(home))) {
    if (alloc.node_id().text() != copy.node_id()) continue;

    // The node may have failed under an allocation of another group, or under the next one.
    const bool was_lost = alloc.client_status() == state::ClientStatus::kLost;
    if (!alloc.client_terminal() || (was_lost && alloc.modify_index() > writer->modify_index())) return std::nullopt;
    ended_at = std::max(ended_at, alloc.modify_time());
  }
  return standby.copied_at() < ended_at ? std::optional(WallTime{ended_at}) : std::nullopt;
}

std::optional<schema::Failover> automatic_failover(const state::Snapshot& snapshot, const StandbyPlan& plan,
                                                   std::string_view key) {
  const schema::HomeCopy* copy = plan.home ? volumes::home_copy(snapshot, *plan.home) : nullptr;
  if (!plan.policy.lease || copy == nullptr || node_is_up(snapshot, copy->node_id())) return std::nullopt;

  const std::optional<schema::Standby> standby = volumes::usable_standby(snapshot, key);
  if (!standby || volumes::instance_key(standby->instance()) != key) return std::nullopt;
  if (standby->node_id() == copy->node_id() || standby->moment().node_id() != copy->node_id()) return std::nullopt;
  if (snapshot.job(plan.home->namespace_(), plan.home->job_id())->stop() ||
      volumes::data_at_stake(snapshot, *plan.home).empty())
    return std::nullopt;

  if (uncopied_stop(snapshot, *plan.home, *standby) || waits_out_a_rollout(snapshot, standby->instance()))
    return std::nullopt;

  // Only a lease shows that the instance runs no longer. An earlier release takes the job's key for any other.
  const bool enforced = takes_standby_orders(volumes::find_node(snapshot, copy->node_id())->decode());
  const bool known = copy->alloc_id().empty() || volumes::find_alloc(snapshot, copy->alloc_id());
  if (!enforced || !known || !open_leases(snapshot, standby->instance()).all_leased) return std::nullopt;

  schema::Failover failover;
  failover.set_node_id(standby->node_id());
  failover.set_automatic(true);
  failover.set_replace(holds_only_released_data(snapshot, *plan.home, *standby));
  return failover;
}

Result<> check_lease(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (volumes::is_failing_over(snapshot, volumes::key_of({alloc.ns(), alloc.job_id(), alloc.name()})))
    return {Code::kDenied, "the instance is failing over"};

  // An allocation that is being stopped at its home keeps its time to stop.
  const std::optional<schema::Home> home = volumes::find_home(snapshot, alloc);
  const bool replaced = alloc.terminal() || alloc.migrate() || alloc.client_status() == state::ClientStatus::kUnknown;
  if (home && replaced && home->copies(0).node_id() != alloc.node_id().text())
    return {Code::kDenied, "the instance has its home on node " + home->copies(0).node_name()};
  return {};
}

}  // namespace steppe::server
