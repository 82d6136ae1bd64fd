#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <vector>

#include "agent/server/core/core.h"
#include "agent/server/jobs/deployment_watcher.h"
#include "agent/server/jobs/purged_jobs.h"
#include "agent/server/nodes/drainer.h"
#include "agent/server/jobs/periodic.h"
#include "agent/server/scheduling/plan_applier.h"
#include "agent/server/scheduling/worker.h"
#include "init/io/scope.h"

namespace steppe::server {

// What only the leader does: hands out evaluations, expects heartbeats, unblocks, reaps. Started when leadership is
// established, that is when everything committed by earlier leaders is applied here; stopped when it goes.
class Leader {
 public:
  Leader(Core& core, PlanApplier& applier) : core_(core), applier_(applier), deployments_(core), drainer_(core), periodic_(core), purged_(core), scope_(core.loop) {}

  void start();
  // Returns when nothing of it runs any more. May be started again.
  io::Task<void> stop();
  // The effects of an applied entry: evaluations to track, capacity that came free, nodes and jobs that went.
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);
  PeriodicLauncher& periodic() { return periodic_; }

 private:
  void restore();
  void remember_capacity(const state::Snapshot& snapshot);
  void node_changed(const state::Snapshot& before, const state::Snapshot& after, const NodeId& id, uint64_t index);
  void alloc_changed(const state::Snapshot& before, const state::Snapshot& after, const AllocId& id, uint64_t index);
  void job_changed(const state::Snapshot& after, const std::string& key);
  void free_capacity(const state::NodeView& node, uint64_t index);
  void show_gauges();

  io::Task<void> store_scheduler_defaults();
  io::Task<void> run_workers();
  io::Task<void> run_broker_timer();
  io::Task<endpoint::Outcome<>> expire_heartbeats(DutyPass& pass);
  io::Task<void> node_missed(NodeId node);
  io::Task<endpoint::Outcome<>> reap_failed(DutyPass& pass);
  io::Task<endpoint::Outcome<>> end_failed(Delivery delivery);
  io::Task<endpoint::Outcome<>> reap_canceled(DutyPass& pass);
  io::Task<endpoint::Outcome<>> retry_blocked(DutyPass& pass);
  io::Task<endpoint::Outcome<>> collect_aged(DutyPass& pass);
  io::Task<void> evaluate_missed_nodes();

  Core& core_;
  PlanApplier& applier_;
  DeploymentWatcher deployments_;
  Drainer drainer_;
  PeriodicLauncher periodic_;
  PurgedJobs purged_;
  io::Permits worker_threads_{core_.loop, std::max<size_t>(core_.settings.workers, 2)};  // the pool has more, for the log
  io::Scope scope_;
  std::unique_ptr<std::stop_source> stop_;  // of this term of office
  std::vector<std::unique_ptr<Worker>> workers_;
  std::vector<EvalId> canceled_;  // taken from the broker, and not yet stored
  std::deque<uint64_t> minutes_;  // the applied index at each, oldest first
};

}  // namespace steppe::server
