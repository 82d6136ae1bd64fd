#include "agent/server/jobs/garbage.h"

#include <algorithm>
#include <format>
#include <set>
#include <string>

#include "agent/ingress/route_table.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/stopped_service.h"
#include "agent/model/reschedule.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/nodes/absent_nodes.h"
#include "agent/server/nodes/wake_targets.h"
#include "agent/server/nodes/lost_allocs.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/server/nodes/node_identities.h"
#include "agent/server/jobs/job_items.h"
#include "agent/server/jobs/one_off_jobs.h"
#include "agent/server/jobs/periodic.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"

namespace steppe::server {

using state::Snapshot;

namespace {

// Ids of 36 bytes: two thousand kilobytes at most in an entry.
constexpr size_t kMaxIdsPerEntry = 40'000;

struct Garbage {
  std::set<EvalId> evals;
  std::set<AllocId> allocs;
  std::vector<DeploymentId> deployments;
  std::vector<NodeId> nodes;
  std::vector<std::pair<std::string, std::string>> jobs;
};

class Collector {
 public:
  Collector(const Snapshot& snapshot, const GcThresholds& thresholds, WallTime now, GcScope scope)
      : snapshot_(snapshot), thresholds_(thresholds), now_(now), forced_(scope == GcScope::kForced) {}

  Garbage run() {
    snapshot_.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
      if (const auto last = last_launch(snapshot_, job, now_)) last_launches_.insert(state::job_key(job.ns(), last->child));
      return true;
    });
    snapshot_.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
      if (!last_launches_.contains(state::job_key(job.ns(), job.id()))) collect_job(job);
      return true;
    });
    snapshot_.each_eval({}, state::Order::kForward, [&](const state::EvalView& eval) {
      if (!found_.evals.contains(eval.id())) collect_eval(eval);
      return true;
    });
    snapshot_.each_deployment({}, state::Order::kForward, [&](const state::DeploymentView& deployment) {
      collect_deployment(deployment);
      return true;
    });
    snapshot_.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
      collect_node(node);
      return true;
    });
    return std::move(found_);
  }

 private:
  bool aged(int64_t unix_ns, Duration threshold) const { return forced_ || unix_ns <= now_.unix_ns - threshold.count(); }

  // What an eval leaves behind can be told from its allocs: all of them go, or (false) it stays.
  bool eval_allocs(const state::EvalView& eval, Duration threshold, std::vector<AllocId>& going) const {
    bool all = true;
    for (const state::AllocView& alloc : snapshot_.allocs_by_eval(eval.id())) {
      if (alloc_over(alloc, threshold)) {
        going.push_back(alloc.id());
      } else {
        all = false;
      }
    }
    return all;
  }

  // A node deletes an allocation's directory when the servers collect it.
  bool holds_sticky_disk(const state::AllocView& alloc) const {
    const std::optional<schema::Home> home = volumes::find_home(snapshot_, alloc);
    const schema::HomeCopy* copy = home ? volumes::copy_on(*home, alloc.node_id().text()) : nullptr;
    if (copy == nullptr || copy->released() || !snapshot_.node(alloc.node_id())) return false;
    if (!std::ranges::contains(copy->data(), std::string(model::kStickyDisk), &schema::HomeData::kind)) return false;
    if (copy->alloc_id() == alloc.id().text()) return true;

    // An allocation may take the disk over and never start, as when its image is missing.
    const auto took_it_later = [&](const state::AllocView& other) {
      return other.create_index() > alloc.create_index() && other.ns() == alloc.ns() && other.name() == alloc.name() &&
             !other.canary() && model::has_held_disk(other.decode(state::WithJob::kNo));
    };
    return std::ranges::none_of(snapshot_.allocs_by_node(alloc.node_id()), took_it_later);
  }

  // So too the writable layers of a stopped service, until the allocation that starts it again has taken them over.
  bool holds_stopped_layers(const state::JobView& job, const state::AllocView& alloc) const {
    if (!snapshot_.node(alloc.node_id()) || alloc.job().create_index() != job.create_index()) return false;
    const schema::Allocation whole = alloc.decode(state::WithJob::kNo);
    if (whole.stop_cause() != schema::STOP_SURPLUS) return false;
    const schema::Job spec = job.decode();
    const schema::TaskGroup* group = model::find_group(spec, alloc.task_group());
    if (group == nullptr || !model::leaves_layers(spec, whole)) return false;

    bool is_wanted = model::is_stopped(*group);
    for (const state::AllocView& other : snapshot_.allocs_by_node(alloc.node_id())) {
      if (other.create_index() <= alloc.create_index() || other.ns() != alloc.ns() || other.name() != alloc.name()) continue;
      if (other.client_status() != state::ClientStatus::kPending) return false;
      is_wanted = true;
    }
    return is_wanted;
  }

  // Removing a node ends the wait for it and the conditions about its data, which only the owner may do.
  bool holds_data(const state::NodeView& node) const {
    const std::string id = node.id().text();
    return std::ranges::any_of(volumes::homes_on(snapshot_, id), [&](const schema::Home& home) {
      const schema::HomeCopy& copy = *volumes::copy_on(home, id);
      const bool has_no_use = volumes::is_of_every_node(home) || volumes::data_to_save(snapshot_, home).empty();
      return !(home.job_id().empty() && has_no_use) && !copy.released() &&
             std::ranges::any_of(copy.data(), [](const auto& data) {
               return data.kind() != model::kStickyDisk && !volumes::is_unchanged(data);
             });
    });
  }

  // The last failure of an instance that should run is all that tells of its problem.
  bool is_open_failure(const state::JobView& job, const state::AllocView& alloc) const {
    if (job.type() != state::JobType::kService && (job.type() != state::JobType::kSystem || !snapshot_.node(alloc.node_id()))) return false;
    if (alloc.client_status() != state::ClientStatus::kFailed || alloc.desired_status() != state::DesiredStatus::kRun) return false;
    return alloc.job().create_index() == job.create_index() && alloc.job().version() == job.version() &&
           alloc.decode(state::WithJob::kNo).next_allocation().empty();
  }

  // An edge node may go back to it while a newer version has not proved healthy there.
  bool is_fallback(const state::AllocView& alloc) const {
    if (alloc.client_status() != state::ClientStatus::kComplete || !state::is_on_edge(snapshot_, alloc)) return false;

    return std::ranges::any_of(snapshot_.allocs_by_node(alloc.node_id()), [&](const state::AllocView& other) {
      if (other.terminal() || other.ns() != alloc.ns() || other.name() != alloc.name()) return false;
      const schema::Allocation newer = other.decode(state::WithJob::kNo);
      return !newer.deployment_id().empty() && !newer.deployment_status().healthy();
    });
  }

  bool alloc_over(const state::AllocView& view, Duration threshold) const {
    if (!view.terminal() || !view.client_terminal()) return false;
    if (!aged(view.modify_time(), threshold)) return false;
    const auto job = snapshot_.job(view.ns(), view.job_id());
    if (job && !job->stop() && holds_sticky_disk(view)) return false;
    if (job && !job->stop() && holds_stopped_layers(*job, view)) return false;
    if (job && !job->stop() && is_open_failure(*job, view)) return false;
    if (job && !job->stop() && is_fallback(view)) return false;
    if (!forced_ && may_keep_lost(snapshot_, view)) return false;
    if (!job || job->stop() || job->status() == state::JobStatus::kDead) return true;
    if (view.desired_status() != state::DesiredStatus::kRun || view.client_status() != state::ClientStatus::kFailed) return true;
    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    if (!alloc.next_allocation().empty()) return true;
    const schema::Job spec = view.job().decode();
    const schema::TaskGroup* group = model::find_group(spec, alloc.task_group());
    if (group == nullptr || !group->has_reschedule_policy()) return true;
    // It failed and was not replaced: kept as long as it may be.
    const schema::RescheduleTracker* tracker = alloc.has_reschedule_tracker() ? &alloc.reschedule_tracker() : nullptr;
    return !model::reschedule_enabled(group->reschedule_policy()) || !model::attempts_left(group->reschedule_policy(), tracker, now_);
  }

  // A sysbatch job may still run on an edge node that returns.
  bool awaits_edge_nodes(const state::JobView& job) {
    if (job.type() != state::JobType::kSysBatch || job.stop()) return false;
    if (!batch_deadline_) {
      batch_deadline_.emplace();
      snapshot_.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
        if (node.status() != state::NodeStatus::kReady) batch_deadline_ = std::max(*batch_deadline_, state::edge_settings(node).batch_deadline);
        return true;
      });
    }
    return *batch_deadline_ > Duration::zero() && now_ < WallTime{job.submit_time()} + *batch_deadline_;
  }

  // The job of a Compose project records where its binds are and what they were sent (decision 0460).
  bool records_project_data(const state::JobView& view) const {
    const schema::Job job = view.decode();
    if (!model::is_docker_project(job)) return false;

    const auto mounts_data = [](const schema::TaskGroup& group) { return !model::group_data(group).empty(); };
    return std::ranges::any_of(job.task_groups(), mounts_data) ||
           !volumes::homes_of_job(snapshot_, view.ns(), view.id()).empty();
  }

  // Another namespace could take an HTTPS name that no job has, and with it the visitors. Only a purge gives it up.
  bool holds_a_name_alone(const state::JobView& job) {
    const auto row = tables::kIngressRoutes.find(snapshot_, std::format("{}/{}", job.ns(), job.id()));
    if (!row) return false;

    if (!served_hosts_) {
      served_hosts_.emplace();
      for (const schema::IngressRoutes& other : tables::kIngressRoutes.list(snapshot_)) {
        for (const schema::IngressRoute& route : other.routes()) {
          if (route.state() == ingress::route_state::kServed) served_hosts_->insert(route.host());
        }
      }
    }
    return std::ranges::any_of(row->routes(), [&](const schema::IngressRoute& route) {
      return route.state() == ingress::route_state::kStopped && !route.host().empty() && !served_hosts_->contains(route.host());
    });
  }

  void collect_job(const state::JobView& job) {
    if (awaits_edge_nodes(job)) return;
    if (job.status() != state::JobStatus::kDead) return;
    const bool batch = job.type() == state::JobType::kBatch || job.type() == state::JobType::kSysBatch;
    const bool parent = job.periodic() || job.parameterized();
    if (!job.stop() && (!batch || parent)) return;
    if (!aged(job.submit_time(), thresholds_.job) || has_tags(snapshot_, job)) return;
    if (!batch && (records_project_data(job) || holds_a_name_alone(job))) return;
    if (!batch && !std::ranges::all_of(one_offs_of(snapshot_, job.ns(), job.id()), &state::JobView::stop)) return;
    std::vector<EvalId> evals;
    std::vector<AllocId> allocs;
    for (const state::EvalView& eval : snapshot_.evals_by_job(job.ns(), job.id())) {
      if (!eval.terminal() || !aged(eval.modify_time(), thresholds_.job)) return;
      if (!eval_allocs(eval, thresholds_.job, allocs)) return;
      evals.push_back(eval.id());
    }
    for (const state::AllocView& alloc : snapshot_.allocs_by_job(job.ns(), job.id(), state::Incarnation::kAny)) {
      if (!alloc_over(alloc, thresholds_.job)) return;
      allocs.push_back(alloc.id());
    }
    found_.evals.insert(evals.begin(), evals.end());
    found_.allocs.insert(allocs.begin(), allocs.end());
    found_.jobs.emplace_back(job.ns(), job.id());
  }

  void collect_eval(const state::EvalView& eval) {
    const bool batch = eval.type() == state::JobType::kBatch || eval.type() == state::JobType::kSysBatch;
    const Duration threshold = batch ? thresholds_.batch_eval : thresholds_.eval;
    if (!eval.terminal() || !aged(eval.modify_time(), threshold)) return;
    if (batch) {
      const auto job = snapshot_.job(eval.ns(), eval.job_id());
      if (job && !(job->status() == state::JobStatus::kDead && job->stop())) {
        collect_old_versions(eval, *job, threshold);
        return;
      }
    }
    std::vector<AllocId> allocs;
    const bool all = eval_allocs(eval, threshold, allocs);
    found_.allocs.insert(allocs.begin(), allocs.end());
    if (all) found_.evals.insert(eval.id());
  }

  // The job's own allocs say what is done; those of the job that had the name before do not.
  void collect_old_versions(const state::EvalView& eval, const state::JobView& job, Duration threshold) {
    const std::vector<state::AllocView> allocs = snapshot_.allocs_by_eval(eval.id());
    size_t going = 0;
    for (const state::AllocView& alloc : allocs) {
      const bool older = alloc.job().create_index() < job.create_index() || alloc.job().version() < job.version();
      if (!older || !alloc_over(alloc, threshold)) continue;
      found_.allocs.insert(alloc.id());
      ++going;
    }
    if (going == allocs.size()) found_.evals.insert(eval.id());
  }

  void collect_deployment(const state::DeploymentView& deployment) {
    if (deployment.active() || !aged(deployment.decode().modify_time(), thresholds_.deployment)) return;
    const auto allocs = snapshot_.allocs_by_deployment(deployment.id());
    if (std::ranges::any_of(allocs, [](const state::AllocView& alloc) { return !alloc.terminal(); })) return;
    found_.deployments.push_back(deployment.id());
  }

  void collect_node(const state::NodeView& node) {
    if (node.status() != state::NodeStatus::kDown || !aged(node.status_updated_at() * 1'000'000'000, thresholds_.node)) return;
    const auto allocs = snapshot_.allocs_by_node(node.id());
    if (std::ranges::any_of(allocs, [](const state::AllocView& alloc) { return !alloc.terminal(); })) return;
    if (!holds_data(node)) found_.nodes.push_back(node.id());
  }

  const Snapshot& snapshot_;
  const GcThresholds& thresholds_;
  WallTime now_;
  bool forced_;
  std::set<std::string> last_launches_;  // keys of jobs that say when their periodic parent launched last
  std::optional<Duration> batch_deadline_;  // the longest of the absent edge nodes
  std::optional<std::set<std::string>> served_hosts_;  // found at first use
  Garbage found_;
};

}  // namespace

std::vector<schema::LogGcReap> find_garbage(const Snapshot& snapshot, const GcThresholds& thresholds, WallTime now, GcScope scope) {
  const Garbage found = Collector(snapshot, thresholds, now, scope).run();
  std::vector<schema::LogGcReap> commands;
  size_t count = kMaxIdsPerEntry;
  const auto next = [&]() -> schema::LogGcReap& {
    if (count++ >= kMaxIdsPerEntry) {
      commands.emplace_back().set_unix_ns(now.unix_ns);
      count = 1;
    }
    return commands.back();
  };
  // Allocs go before the evals that made them, and those before their job: a crash in between leaves nothing without an owner.
  for (const AllocId& id : found.allocs) next().add_alloc_ids(id.text());
  for (const EvalId& id : found.evals) next().add_eval_ids(id.text());
  for (const DeploymentId& id : found.deployments) next().add_deployment_ids(id.text());
  for (const NodeId& id : found.nodes) next().add_node_ids(id.text());
  for (const auto& [ns, id] : found.jobs) {
    schema::JobKey* key = next().add_jobs();
    key->set_namespace_(ns);
    key->set_job_id(id);
  }
  return commands;
}

io::Task<endpoint::Outcome<uint64_t>> collect_garbage(Core& core, GcScope scope) {
  auto work = [snapshot = core.store.snapshot(), thresholds = core.settings.gc, now = core.loop.wall(), scope] { return find_garbage(snapshot, thresholds, now, scope); };
  const std::vector<schema::LogGcReap> commands = co_await io::run_blocking(core.loop, std::move(work));
  uint64_t index = core.commands.applied_index();
  for (const schema::LogGcReap& command : commands) {
    ItemBatch absent;
    for (const std::string& id : command.node_ids()) remember_absent_node(core.store.snapshot(), id, absent);
    const bool has_items = core.commands.allowed(absent.command()).ok();
    if (has_items && scope != GcScope::kForced && !absent.empty()) STEPPE_CO_TRY_VOID(co_await absent.commit(core));
    STEPPE_CO_TRY_VOID(co_await remember_wake_targets(core, {command.node_ids().begin(), command.node_ids().end()}));

    for (const std::string& id : command.node_ids()) STEPPE_CO_TRY_VOID(co_await remember_in_member(core, *NodeId::parse(id)));
    for (const auto& job : command.jobs()) STEPPE_CO_TRY_VOID(co_await clear_one_off(core, job.namespace_(), job.job_id()));
    STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.propose(schema::LOG_GC_REAP, command));
    index = done.index;
    if (!command.node_ids().empty()) STEPPE_CO_TRY_VOID(co_await forget_nodes(core, {command.node_ids().begin(), command.node_ids().end()}));
    core.metrics.count(telemetry::Metric::kGcEvals, static_cast<uint64_t>(command.eval_ids_size()));
    core.metrics.count(telemetry::Metric::kGcAllocs, static_cast<uint64_t>(command.alloc_ids_size()));
    core.log.info("garbage collected", {{"evals", command.eval_ids_size()}, {"allocs", command.alloc_ids_size()}, {"jobs", command.jobs_size()},
                                        {"deployments", command.deployment_ids_size()}, {"nodes", command.node_ids_size()}});
  }

  // `system gc` is the owner's word that all nodes which are down are gone for good.
  ItemBatch forgotten;
  forget_absent_nodes(core.store.snapshot(), scope == GcScope::kForced ? AbsentNodes::kAll : AbsentNodes::kReturned, forgotten);
  if (!forgotten.empty()) co_return co_await forgotten.commit(core);
  co_return index;
}

}  // namespace steppe::server
