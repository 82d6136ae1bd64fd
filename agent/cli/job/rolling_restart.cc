#include "agent/cli/job/rolling_restart.h"

#include <format>

#include "agent/cli/core/conditions.h"

namespace steppe::cli {
namespace {

constexpr int kMostFailedLooks = 20;  // an election does not end the restart

io::Task<int> follow_restart(Context& context, JobName job, std::string path) {
  std::string told;
  for (int failures = 0;; co_await context.await_news(std::chrono::milliseconds(500))) {
    schema::RollingRestart restart;
    const Result<> got = co_await context.get_into(path, in_space(job.space), &restart);
    failures = got.ok() ? 0 : failures + 1;
    if (failures > kMostFailedLooks) co_return fail(context, "following the restart, which goes on", got.error());
    if (!got.ok()) continue;

    if (restart.status() == "complete") {
      context.ui().line("Job restarted");
      co_return 0;
    }
    if (restart.status() != "running") {
      print_problems(context, co_await job_conditions(context, job, Conditions::kAlsoPending));
      co_return usage(context, "The restart has stopped: " +
                                   (restart.status().empty() ? "the job is gone" : restart.description()));
    }

    if (std::exchange(told, restart.alloc_id()) == restart.alloc_id()) continue;
    context.ui().line(std::format("{}: Restarting allocation \"{}\" ({} of {})", date(context.now_ns()),
                                  short_id(told, false), restart.done() + 1, restart.total()));
  }
}

}  // namespace

io::Task<int> rolling_restart(Context& context, const Flags& flags) {
  const bool cancels = flags.on("cancel");
  if (!cancels && !flags.on("rolling")) co_return misused(context, "-detach needs -rolling");
  for (const char* flag :
       {"all-tasks", "batch-size", "batch-wait", "group", "task", "no-shutdown-delay", "on-error", "reschedule"}) {
    if (flags.given(flag)) co_return misused(context, std::format("-{} cannot be used with -rolling or -cancel", flag));
  }

  const Result<JobName> job = co_await find_job(context, flags.words()[0]);
  if (!job.ok()) co_return usage(context, job.error().message());

  const std::string path = std::format("/v1/job/{}/rolling-restart", http::percent_encode(job->id));
  const auto done = co_await context.request(cancels ? "DELETE" : "PUT", path, in_space(job->space));
  if (!done.ok()) co_return fail(context, cancels ? "cancelling the restart" : "restarting the job", done.error());

  context.ui().line(cancels ? "Restart cancelled" : "The servers restart the job's allocations one after another");
  if (cancels || flags.on("detach")) co_return 0;
  co_return co_await follow_restart(context, *job, path);
}

}  // namespace steppe::cli
