#include "agent/server/jobs/periodic.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/model/alloc_status.h"
#include "agent/model/cron.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/version_origin.h"
#include "agent/state/job_key.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Outcome;
using endpoint::rpc_error;
using state::Snapshot;

namespace {

constexpr std::string_view kInfix = "/periodic-";

bool launches(const state::JobView& job) { return job.periodic() && !job.stop() && !job.parameterized(); }

std::pair<std::string, std::string> split_key(const std::string& key) {
  const size_t zero = key.find('\0');
  return {key.substr(0, zero), key.substr(zero + 1)};
}

}  // namespace

std::optional<int64_t> periodic_launch_of(std::string_view parent, std::string_view child) {
  if (!child.starts_with(parent) || !child.substr(parent.size()).starts_with(kInfix)) return std::nullopt;
  const auto seconds = parse_int(child.substr(parent.size() + kInfix.size()));
  if (!seconds.ok()) return std::nullopt;
  return *seconds;
}

std::optional<LastLaunch> last_launch(const Snapshot& snapshot, const state::JobView& parent, WallTime now) {
  std::optional<LastLaunch> last;
  if (!launches(parent)) return last;
  for (const state::JobView& child : snapshot.jobs_by_parent(parent.ns(), parent.id())) {
    const auto seconds = periodic_launch_of(parent.id(), child.id());
    if (!seconds || *seconds < 0 || *seconds > now.unix_ns / 1'000'000'000) continue;
    // Launched late, it stands for all that were due until then.
    const WallTime at{std::max(*seconds * 1'000'000'000, child.submit_time() > now.unix_ns ? 0 : child.submit_time())};
    if (!last || last->at < at) last = {std::string(child.id()), at};
  }
  return last;
}

void PeriodicLauncher::track(const state::JobView& job, WallTime after) {
  const std::string key = state::job_key(job.ns(), job.id());
  due_.erase(key);
  if (!launches(job)) return;
  const auto next = model::next_launch(job.decode().periodic(), after);
  if (!next.ok()) {
    core_.log.error("periodic job without a valid schedule", {{"job", job.id()}, {"error", next.error()}});
    return;
  }
  if (*next) due_[key] = **next;
}

void PeriodicLauncher::note(const Snapshot& snapshot, const std::string& job_key) {
  const auto [ns, id] = split_key(job_key);
  const auto job = snapshot.job(ns, id);
  if (!job) {
    due_.erase(job_key);
    return;
  }
  const auto due = due_.find(job_key);
  if (!launches(*job) && due == due_.end()) return;
  // Due and about to be launched: a change of the job at this moment must not move it on.
  if (launches(*job) && due != due_.end() && due->second <= core_.loop.wall()) return;
  track(*job, core_.loop.wall());
  core_.duties.wake(Duty::kPeriodicJobs);
}

void PeriodicLauncher::restore(const Snapshot& snapshot) {
  due_.clear();
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    if (!launches(job)) return true;
    track(job, core_.loop.wall());
    if (const auto missed = missed_launch(snapshot, job)) due_[state::job_key(job.ns(), job.id())] = *missed;
    return true;
  });
}

std::optional<WallTime> PeriodicLauncher::missed_launch(const Snapshot& snapshot, const state::JobView& job) const {
  const WallTime now = core_.loop.wall();
  const schema::Job spec = job.decode();
  WallTime last{job.submit_time()};
  if (const auto launch = last_launch(snapshot, job, now)) {
    last = std::max(last, launch->at);
    // What was due while it still ran was skipped, not missed.
    if (spec.periodic().prohibit_overlap()) {
      for (const state::AllocView& alloc : snapshot.allocs_by_job(job.ns(), launch->child, state::Incarnation::kAny)) {
        if (alloc.modify_time() <= now.unix_ns) last.unix_ns = std::max(last.unix_ns, alloc.modify_time());
      }
    }
  } else if (job.summary().children().dead() > 0) {
    // Somebody removed them all: what is older than this may have run.
    last.unix_ns = std::max(last.unix_ns, now.unix_ns - core_.settings.gc.job.count());
  }
  const auto next = model::next_launch(spec.periodic(), last);
  if (!next.ok() || !*next || **next > now) return std::nullopt;
  return now;  // one launch stands for all that were missed
}

// The clock was set back: launches reckoned by what it said before may be years away. One that comes again is known by its
// name, and does not run twice.
void PeriodicLauncher::reckon_anew() {
  core_.log.warn("the clock was set back: periodic launches are rescheduled");
  const Snapshot snapshot = core_.store.snapshot();
  for (const auto& [key, at] : std::exchange(due_, {})) {
    const auto [ns, id] = split_key(key);
    if (const auto job = snapshot.job(ns, id)) track(*job, core_.loop.wall());
  }
}

io::Task<endpoint::Outcome<>> PeriodicLauncher::launch_due(DutyPass& pass) {
  const WallTime now = core_.loop.wall();
  if (now < looked_at_) reckon_anew();
  looked_at_ = now;

  std::vector<std::pair<std::string, WallTime>> due;
  for (const auto& [key, at] : due_) {
    if (at <= now) due.emplace_back(key, at);
  }

  for (const auto& [key, at] : due) {
    const auto [ns, id] = split_key(key);
    auto launched = co_await launch(ns, id, at);
    if (!launched.ok()) core_.log.warn("periodic launch did not happen", {{"job", id}, {"error", launched.error()}});
    const Snapshot snapshot = core_.store.snapshot();
    due_.erase(key);
    if (const auto job = snapshot.job(ns, id)) track(*job, std::max(at, core_.loop.wall()));
  }

  const auto first = std::ranges::min_element(due_, {}, [](const auto& entry) { return entry.second; });
  if (first != due_.end()) pass.again_in(first->second - core_.loop.wall());
  co_return endpoint::Outcome<>();
}

io::Task<Outcome<PeriodicLauncher::Launched>> PeriodicLauncher::launch(std::string ns, std::string job_id, WallTime at, bool forced) {
  schema::LogJobRegister command;
  {
    const Snapshot snapshot = core_.store.snapshot();
    const auto parent = snapshot.job(ns, job_id);
    if (!parent || !launches(*parent)) co_return rpc_error(std::format("can't force run non-tracked job {} ({})", job_id, ns));
    schema::Job job = parent->decode();
    if (job.periodic().prohibit_overlap() && !forced) {
      for (const state::JobView& child : snapshot.jobs_by_parent(ns, job_id)) {
        if (child.status() != state::JobStatus::kDead) co_return rpc_error(std::format("job {} is still running: its periodic block prohibits overlap", child.id()));
      }
    }
    job.set_parent_id(job_id);
    job.set_id(std::format("{}{}{}", job_id, kInfix, at.unix_ns / 1'000'000'000));
    job.set_name(job.id());
    job.clear_periodic();
    job.set_submit_time(core_.loop.wall().unix_ns);
    job.set_stable(false);
    job.set_version(0);
    job.clear_version_tag();
    job.clear_create_index();
    job.clear_modify_index();
    job.clear_job_modify_index();
    job.clear_status();
    job.clear_status_description();
    // Forced twice in a second, it is the same launch: evaluated anew, and nothing more runs.
    if (snapshot.job(ns, job.id()) && !forced) co_return rpc_error(std::format("job {} was launched already", job.id()));
    *command.mutable_eval() = new_eval(core_, ns, job.id(), job.type(), job.priority(), "periodic-job");
    *command.mutable_job() = std::move(job);
  }
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.propose(schema::LOG_JOB_REGISTER, command));
  if (!forced) note_version(core_, {ns, command.job().id(), done.index, "launched"});
  co_return Launched{done.index, command.eval().id(), command.job().id()};
}

io::Task<Outcome<PeriodicLauncher::Launched>> PeriodicLauncher::force(std::string ns, std::string job_id) {
  co_return co_await launch(std::move(ns), std::move(job_id), core_.loop.wall(), true);
}

}  // namespace steppe::server
