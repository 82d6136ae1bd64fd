#include "agent/server/scheduling/worker.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "agent/schema/plan.pb.h"
#include "agent/scheduler/scheduler.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/scheduling/leaving_nodes.h"
#include "agent/server/tenancy/quota_rules.h"

namespace steppe::server {

using endpoint::Outcome;
using state::JobType;
using telemetry::Metric;

namespace {

constexpr Duration kRefreshWait = std::chrono::seconds(5);

const std::set<JobType> kTypes = {JobType::kService, JobType::kBatch, JobType::kSystem, JobType::kSysBatch};

}  // namespace

Worker::Worker(Core& core, PlanApplier& applier, size_t position, io::Permits& threads)
    : core_(core), applier_(applier), position_(position), threads_(threads), scheduler_(std::make_unique<scheduler::Scheduler>()) {}
Worker::~Worker() = default;

// Only the leader's workers work. Operators give one server few workers so that the others do its share: where there are
// others, the first worker stands in for theirs.
std::set<JobType> Worker::job_types() const {
  if (position_ == 0 && core_.servers.size() > 1) return kTypes;
  if (position_ >= core_.workers) return {};
  std::set<JobType> types = kTypes;
  std::erase_if(types, [&](JobType type) { return !std::ranges::contains(core_.enabled_schedulers, state::text(type)); });
  return types;
}

io::Task<void> Worker::run(std::stop_token stop) {
  while (!stop.stop_requested()) {
    const bool paused = scheduler_config(core_.store.snapshot()).pause_eval_broker();
    const auto delivery = paused ? std::nullopt : core_.broker.dequeue(job_types(), core_.loop.now());
    if (!delivery) {
      static_cast<void>(co_await core_.evals_ready.wait({.stop = stop}));
      continue;
    }
    core_.metrics.count(Metric::kWorkerDequeue);
    const auto view = core_.store.snapshot().eval(delivery->id);
    Outcome<> done;
    if (view && !view->terminal()) {
      const schema::Evaluation eval = view->decode();
      done = co_await process(eval, delivery->token, stop);
    }
    if (done.ok()) {
      core_.metrics.count(Metric::kWorkerAck);
      static_cast<void>(core_.broker.ack(delivery->id, delivery->token, core_.loop.now()));
    } else {
      core_.metrics.count(Metric::kWorkerNack);
      core_.log.warn("evaluation returned to the queue", {{"eval", delivery->id}, {"deliveries", delivery->deliveries}, {"error", done.error()}});
      static_cast<void>(core_.broker.nack(delivery->id, delivery->token, core_.loop.now()));
    }
    core_.evals_ready.pulse();
    core_.duties.wake(Duty::kFailedEvals);
  }
}

io::Task<scheduler::Outcome> Worker::schedule(const schema::Evaluation& eval, const scheduler::Options& options) {
  const Result<io::Permits::Held> thread = co_await threads_.take();
  const MonoTime began = core_.loop.now();
  auto work = [this, &eval, &options, snapshot = core_.store.snapshot(), leaving = core_.leaving] {
    scheduler::Options all = options;
    all.carry_scores = true;
    all.quota = quota_for(snapshot, eval.namespace_(), core_.settings.region);
    return schedule_to_stay(*scheduler_, eval, snapshot, all, leaving.get());
  };
  scheduler::Outcome outcome = co_await io::run_blocking(core_.loop, std::move(work));
  core_.metrics.sample(Metric::kWorkerInvoke, core_.loop.now() - began);
  co_return outcome;
}

io::Task<Outcome<>> Worker::process(const schema::Evaluation& eval, const Uuid& token, std::stop_token stop) {
  scheduler::Attempts attempts(eval.type());
  std::optional<io::Permits::Held> quota_turn;
  while (true) {
    if (!quota_turn && !quota_name_of(core_.store.snapshot(), eval.namespace_()).empty()) {
      Result<io::Permits::Held> turn = co_await applier_.quota_turn().take({.stop = stop});
      if (turn.ok()) quota_turn.emplace(*std::move(turn));
    }
    if (stop.stop_requested()) co_return endpoint::no_cluster_leader();
    const scheduler::Options options{.now = core_.loop.wall(), .config = scheduler_config(core_.store.snapshot()), .silent = core_.suspects.nodes(),
                                     .file_holders = core_.file_holders()};
    scheduler::Outcome outcome = co_await schedule(eval, options);
    if (!core_.leader) co_return endpoint::no_cluster_leader();
    if (!outcome.followups.empty()) STEPPE_CO_TRY_VOID(co_await store(outcome.followups));
    if (outcome.plan_empty) co_return co_await finish(outcome);
    outcome.plan.set_eval_id(eval.id());
    outcome.plan.set_eval_token(token.text());
    const size_t bytes = bytes_of_plan(outcome.plan);
    STEPPE_CO_TRY(std::unique_ptr<schema::PlanResult> result, co_await applier_.submit(outcome.plan, {.stop = stop}));
    switch (result->rejected_nodes().empty() ? scheduler::Attempts::Next::kDone : attempts.after(outcome.plan, *result)) {
      case scheduler::Attempts::Next::kDone:
        co_await free_by_size(core_, bytes, std::move(result));
        co_return co_await finish(outcome);
      case scheduler::Attempts::Next::kRetry: {
        Result<> fresh = co_await core_.commands.wait_applied(result->refresh_index(), io::Deadline::in(core_.loop, kRefreshWait, stop));
        if (!fresh.ok()) co_return std::move(fresh).error();
        break;
      }
      case scheduler::Attempts::Next::kGiveUp: {
        scheduler::GiveUp end = scheduler::give_up(eval, outcome, attempts.used(), options);
        std::vector<schema::Evaluation> evals;
        evals.push_back(std::move(end.eval));
        evals.push_back(std::move(end.blocked));
        co_return co_await store(std::move(evals));
      }
    }
  }
}

// The evaluation itself comes last: cut off before it, all of this is done again.
io::Task<Outcome<>> Worker::finish(scheduler::Outcome& outcome) {
  const size_t bytes = bytes_of_plan(outcome.plan);
  std::vector<schema::Evaluation> evals;
  if (outcome.blocked) evals.push_back(*std::move(outcome.blocked));
  std::ranges::move(outcome.blocked_nodes, std::back_inserter(evals));
  evals.push_back(std::move(outcome.eval));
  const Outcome<> stored = co_await store(std::move(evals));
  co_await free_by_size(core_, bytes, std::move(outcome.plan));
  co_return stored;
}

io::Task<Outcome<>> Worker::store(std::vector<schema::Evaluation> evals) {
  STEPPE_CO_TRY_VOID(co_await store_evals(core_, std::move(evals)));
  co_return Outcome<>();
}

}  // namespace steppe::server
