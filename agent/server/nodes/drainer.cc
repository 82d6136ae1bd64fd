#include "agent/server/nodes/drainer.h"

#include <algorithm>
#include <set>

#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/off_loop.h"
#include "agent/state/job_key.h"

namespace steppe::server {

using endpoint::Outcome;
using state::Snapshot;

namespace {

constexpr Duration kDrainGather = std::chrono::milliseconds(250);
constexpr Duration kDrainFollowUp = std::chrono::milliseconds(10);
constexpr Duration kDrainRetry = std::chrono::seconds(1);
constexpr int kHearingPatience = 4;  // times suspect_after: how long a new leader waits to know whom the servers hear
constexpr size_t kMaxMarks = 1000;  // in one log entry; the rest goes with the next look

}  // namespace

void Drainer::note_node(const Snapshot& snapshot, const NodeId& id) {
  // Whether another node is heard decides which of its allocs count.
  if (!clock_.look(snapshot, id, core_.loop.now()) && clock_.drains().empty()) return;
  plan_step();
}

void Drainer::note_alloc() {
  if (!clock_.drains().empty()) plan_step();
}

void Drainer::plan_step() {
  if (step_at_) return;
  step_at_ = core_.loop.now() + pause();
  core_.duties.wake(Duty::kDrains);
}

void Drainer::restore(const Snapshot& snapshot) {
  clock_.look_at_all(snapshot, core_.loop.now());
  led_since_ = core_.loop.now();
  step_at_.reset();
  note_alloc();
}

// Changes are gathered, so that nodes drained together do not get each other's allocs. A replacement may be healthy at
// once, so the pause is short just after a move, and grows while nothing more moves.
Duration Drainer::pause() const {
  if (!moved_at_) return kDrainGather;
  return std::clamp<Duration>(core_.loop.now() - *moved_at_, kDrainFollowUp, kDrainGather);
}

io::Task<Outcome<>> Drainer::advance(DutyPass& pass) {
  if (step_at_ && *step_at_ <= core_.loop.now()) {
    step_at_.reset();
    const Outcome<> done = co_await step();
    if (!done.ok()) {
      step_at_ = core_.loop.now();
      co_return done;
    }

    // The pause after what changed meanwhile depends on whether this step has moved anything.
    if (step_at_) step_at_ = core_.loop.now() + pause();
  }

  if (deadline_ && *deadline_ <= core_.loop.now()) plan_step();
  if (step_at_) pass.again_at(*step_at_);
  else if (deadline_) pass.again_at(*deadline_);
  co_return Outcome<>();
}

io::Task<Outcome<>> Drainer::step() {
  schema::LogAllocDesiredTransition command;
  DrainStep step;
  std::vector<schema::Evaluation> hand_overs;
  {
    const Snapshot snapshot = core_.store.snapshot();
    const MonoTime now = core_.loop.now();
    // A leader that was lost may have taken allocs with it.
    const bool unjudged = core_.servers.size() > 1 && !core_.suspects.judged() &&
                          now - led_since_ < kHearingPatience * core_.settings.suspects.after;
    const auto unheard = core_.suspects.nodes();
    const DrainDoubts doubts{.unheard = *unheard, .of_all = unjudged};
    // A look visits all allocs of each job on a draining node, at about the cost of a few encoded bytes each.
    auto plan = [&, clock = clock_] { return plan_drains(snapshot, clock, doubts, now); };
    step = co_await run_by_size(core_, 4 * snapshot.alloc_count(), std::move(plan));
    deadline_ = step.deadline;
    // No entry of the log says that a node is heard again.
    if (!clock_.drains().empty() && (doubts.of_all || !doubts.unheard.empty()))
      deadline_ = std::min(deadline_.value_or(now + kDrainRetry), now + kDrainRetry);
    if (step.migrate.size() > kMaxMarks) {
      step.migrate.resize(kMaxMarks);
      plan_step();
    }
    for (const AllocId& id : step.hand_over) {
      const state::JobSpecView job = snapshot.alloc(id)->job();
      hand_overs.push_back(new_eval(core_, job.ns(), job.id(), state::text(job.type()), job.priority(), "node-drain"));
    }
    std::set<std::string> jobs;
    for (const AllocId& id : step.migrate) {
      const auto alloc = snapshot.alloc(id);
      if (!alloc || !clock_.drains().contains(alloc->node_id())) continue;
      const state::JobSpecView job = alloc->job();
      schema::DesiredTransition& transition = (*command.mutable_transitions())[id.text()];
      transition.set_migrate(true);
      // Half of a batch job's work is done: whether it may be done again is for its owner to say.
      if (job.type() == state::JobType::kBatch || job.type() == state::JobType::kSysBatch) transition.set_migrate_disable_placement(true);
      if (!jobs.insert(state::job_key(alloc->ns(), alloc->job_id())).second) continue;
      schema::Evaluation eval = new_eval(core_, alloc->ns(), alloc->job_id(), state::text(job.type()), job.priority(), "node-drain");
      eval.set_node_id(alloc->node_id().text());
      *command.add_evals() = std::move(eval);
    }
  }
  if (!command.transitions().empty()) {
    command.set_unix_ns(core_.loop.wall().unix_ns);
    STEPPE_CO_TRY_VOID(co_await core_.commands.propose(schema::LOG_ALLOC_DESIRED_TRANSITION, command));
    moved_at_ = core_.loop.now();
  }
  if (!hand_overs.empty()) STEPPE_CO_TRY_VOID(co_await store_evals(core_, std::move(hand_overs)));
  for (const NodeId& node : step.done) STEPPE_CO_TRY_VOID(co_await finish(node));
  co_return Outcome<>();
}

io::Task<Outcome<>> Drainer::finish(NodeId node) {
  // An operator may have ended the drain since the look, and the node may have got new allocs.
  if (!clock_.drains().contains(node)) co_return Outcome<>();
  schema::LogNodeDrain command;
  command.set_node_id(node.text());
  command.set_drain_completed(true);
  command.set_unix_ns(core_.loop.wall().unix_ns);
  command.set_updated_at(command.unix_ns() / 1'000'000'000);
  command.mutable_event()->set_message("Node drain complete");
  command.mutable_event()->set_subsystem("Drain");
  command.mutable_event()->set_timestamp(command.unix_ns());
  STEPPE_CO_TRY_VOID(co_await core_.commands.propose(schema::LOG_NODE_DRAIN, command));
  core_.log.info("node drained", {{"node", node}});
  co_return Outcome<>();
}

}  // namespace steppe::server
