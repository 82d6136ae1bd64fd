#include "agent/scheduler/system_retry.h"

#include <algorithm>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/reschedule.h"
#include "agent/model/update_kind.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {
namespace {

constexpr Duration kFirstSystemPause = std::chrono::seconds(10), kLongestSystemPause = std::chrono::minutes(5);
constexpr Duration kSystemRetryWindow = std::chrono::seconds(2);  // Retries that are due within it share an evaluation.
constexpr const char* kSystemRetryTrigger = "alloc-reschedule";

schema::ReschedulePolicy system_retry_policy() {
  schema::ReschedulePolicy policy;
  policy.set_unlimited(true);
  policy.set_delay_function("exponential");
  policy.set_delay(kFirstSystemPause.count());
  policy.set_max_delay(kLongestSystemPause.count());
  return policy;
}

// The times are the servers', since a device's clock may be anywhere.
Duration pause_after(const schema::Allocation& failed) {
  if (Duration(failed.modify_time() - failed.create_time()) > 2 * kLongestSystemPause) return kFirstSystemPause;
  return model::next_delay(system_retry_policy(), &failed.reschedule_tracker(), {failed.create_time()});
}

// A fleet is evaluated for each verdict and each device that comes online, which is no reason for another to try again.
bool replaces_at_once(const EvalRun& run, const schema::Allocation& failed) {
  const std::string& trigger = run.eval.triggered_by();
  if (!run.fleet) return trigger != "alloc-failure" && trigger != kSystemRetryTrigger;
  if (trigger == "node-update") return run.eval.node_id() == failed.node_id();
  return trigger == "job-register" || trigger == "alloc-stop";
}

// With Docker's life cycle, a service that has used up its restarts waits for its owner, except on an edge node.
bool stays_failed(const EvalRun& run, const schema::Allocation& failed) {
  const std::string& trigger = run.eval.triggered_by();
  if (!model::has_docker_life_cycle(*run.job) || trigger == "job-register" || trigger == "alloc-stop") return false;

  const schema::TaskGroup* group = model::find_group(*run.job, failed.task_group());
  const auto node = volumes::find_node(run.snapshot, failed.node_id());
  return group != nullptr && group->restart_policy().mode() == "fail" && node && !state::is_edge(*node);
}

}  // namespace

bool SystemRetries::waits(const schema::Allocation& failed) {
  if (stays_failed(run_, failed)) return true;
  if (replaces_at_once(run_, failed)) return false;

  const WallTime due = WallTime{failed.modify_time()} + pause_after(failed);
  const Duration left = due - run_.options.now;
  if (left <= kSystemRetryWindow || left > 2 * kLongestSystemPause) return false;  // The clock may have been set back.

  next_ = std::min(due, next_.value_or(due));
  return true;
}

void SystemRetries::track(const schema::Allocation& failed, schema::Allocation& replacement) const {
  *replacement.mutable_reschedule_tracker() =
      model::next_tracker(failed, system_retry_policy(), run_.options.now, pause_after(failed));
}

void SystemRetries::finish() {
  if (!next_) return;

  const auto comes_in_time = [&](const state::EvalView& other) {
    if (other.status() != state::EvalStatus::kPending || other.id().text() == run_.eval.id()) return false;
    const WallTime at{other.decode().wait_until()};
    return at > run_.options.now && at <= *next_;
  };
  if (std::ranges::any_of(run_.snapshot.evals_by_job(run_.eval.namespace_(), run_.eval.job_id()), comes_in_time))
    return;

  schema::Evaluation& eval = run_.out.followups.emplace_back(followup_eval(run_.eval, run_.rng, run_.options.now));
  eval.set_triggered_by(kSystemRetryTrigger);
  eval.set_status_description("created for delayed rescheduling");
  eval.set_wait_until(next_->unix_ns);
}

}  // namespace steppe::scheduler
