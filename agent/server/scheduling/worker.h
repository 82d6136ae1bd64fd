#pragma once

#include <memory>
#include <set>
#include <vector>

#include "agent/server/core/core.h"
#include "agent/server/scheduling/plan_applier.h"

namespace steppe::scheduler {
class Scheduler;
struct Options;
struct Outcome;
}

namespace steppe::server {

// Works on evaluations: takes one, schedules it on the pool over a snapshot, submits the plan, stores what follows, and
// acknowledges it. What fails on the way is given back and delivered again. Runs as long as this server leads.
class Worker {
 public:
  // `position` among the server's workers; `threads` limits how many of them are on the pool at a time.
  Worker(Core& core, PlanApplier& applier, size_t position, io::Permits& threads);
  ~Worker();

  // Until `stop`.
  io::Task<void> run(std::stop_token stop);

 private:
  std::set<state::JobType> job_types() const;
  io::Task<endpoint::Outcome<>> process(const schema::Evaluation& eval, const Uuid& token, std::stop_token stop);
  io::Task<endpoint::Outcome<>> finish(scheduler::Outcome& outcome);
  io::Task<endpoint::Outcome<>> store(std::vector<schema::Evaluation> evals);
  io::Task<scheduler::Outcome> schedule(const schema::Evaluation& eval, const scheduler::Options& options);

  Core& core_;
  PlanApplier& applier_;
  const size_t position_;
  io::Permits& threads_;
  std::unique_ptr<scheduler::Scheduler> scheduler_;
};

}  // namespace steppe::server
