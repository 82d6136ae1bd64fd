#include "agent/cli/compose/deployed_project.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/blocking_reads.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/superseded_eval.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/services.pb.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kStopLimit = std::chrono::minutes(2);
constexpr Duration kKillAgain = std::chrono::seconds(1);

// Services stop one after another.
Duration time_to_stop(const schema::Job& job) {
  Duration sum = kStopLimit;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks())
      sum += std::min<Duration>(Duration(task.kill_timeout()), std::chrono::hours(1));
  }
  return sum;
}

// Returns "" if all tasks have started or ended.
std::string why_pending(const schema::AllocListStub& alloc) {
  if (alloc.desired_status() != "run" || alloc.client_status() != "pending") return "";

  for (const auto& [name, state] : alloc.task_states()) {
    if (state.started_at() != 0) return "";
    if (!state.events().empty()) return std::format("{}: {}", name, state.events().rbegin()->display_message());
  }
  return std::format("node {} has not taken {} yet", alloc.node_name(), alloc.task_group());
}

// A check also fails while its service starts.
bool may_still_pass(const schema::TaskGroup& group, const schema::AllocListStub& alloc, const schema::TaskState& state,
                    int64_t now_ns) {
  const auto& verdict = alloc.deployment_status();
  const bool has_passed = verdict.healthy() && verdict.timestamp() >= state.started_at();
  return !has_passed && now_ns - state.started_at() < group.update().healthy_deadline();
}

// Returns "" if each service is healthy or has completed, and fails if waiting is of no use.
Result<std::string> why_not_healthy(const schema::TaskGroup& group, const schema::AllocListStub& alloc,
                                    const schema::AllocChecksReply& checks, HealthChecks heed, int64_t now_ns) {
  std::string reason;
  for (const schema::Task& task : group.tasks()) {
    const schema::TaskState& state = state_of_task(alloc, task.name());
    if (state.failed()) return Error(Code::kUnavailable, task.name() + " has failed");
    const bool has_started = heed == HealthChecks::kIgnore && state.restarts() > 0;
    if (state.state() == "dead" || has_started) continue;
    if (state.state() != "running") {
      reason = task.name() + " is pending";
      continue;
    }

    for (const auto& [id, check] : checks.results()) {
      if (check.status() == "success" || (!check.task().empty() && check.task() != task.name())) continue;
      if (check.status() == "failure" && !may_still_pass(group, alloc, state, now_ns))
        return Error(Code::kUnavailable, task.name() + " is unhealthy");
      reason = task.name() + " has not passed its check";
    }
  }
  return reason;
}

}  // namespace

io::Task<Result<schema::Job>> deployed_job(Context& context, const Flags& flags) {
  Result<std::string> name = project_name(context, flags);
  if (!name.ok()) co_return Error(Code::kInvalid, name.error().message());

  STEPPE_CO_TRY(std::optional<schema::Job> job, co_await find_project_job(context, *name));
  if (!job) co_return Error(Code::kNotFound, std::format("the project {} does not run: `compose up` starts it", *name));
  co_return *std::move(job);
}

Result<compose::Names> tasks_named(const schema::Job& job, const std::vector<std::string>& services) {
  compose::Names all = compose::services_of(job);
  if (services.empty()) return all;

  compose::Names out;
  for (const std::string& service : services) {
    const std::string task = compose::task_name(service);
    if (compose::group_of_service(job, task) == nullptr) {
      return Error(Code::kNotFound, std::format("the project {} has no service \"{}\". It has: {}", job.id(),
                                                printable(service), join({all.begin(), all.end()}, ", ")));
    }
    out.insert(task);
  }
  return out;
}

compose::Names groups_with_tasks(const schema::Job& job, const compose::Names& tasks) {
  compose::Names out;
  for (const std::string& task : tasks) {
    if (const schema::TaskGroup* group = compose::group_of_service(job, task)) out.insert(group->name());
  }
  return out;
}

const schema::TaskState& state_of_task(const schema::AllocListStub& alloc, const std::string& task) {
  const auto found = alloc.task_states().find(task);
  return found == alloc.task_states().end() ? schema::TaskState::default_instance() : found->second;
}

bool has_completed(const schema::AllocListStub& alloc, const std::string& task) {
  const auto has_ended_well = [](const auto& entry) {
    return entry.second.state() == "dead" && !entry.second.failed();
  };
  return alloc.client_status() == "running" && alloc.task_states().contains(task) &&
         std::ranges::all_of(alloc.task_states(), has_ended_well);
}

void follow_tag(const schema::TaskGroup& group, const schema::Task& task, schema::JobRegisterRequest& request) {
  if (model::image_of(task).contains('@')) return;

  schema::TaskOfGroup& named = *request.add_redeploy();
  named.set_group(group.name());
  named.set_task(task.name());
}

io::Task<Result<>> purge_project(Context& context, std::string name) {
  http::Query query;
  query.add("purge", "true");
  STEPPE_CO_TRY_VOID(co_await context.request("DELETE", project_path(name), std::move(query)));
  co_return Result<>();
}

io::Task<Result<schema::JobRegisterReply>> resubmit_job(Context& context, schema::JobRegisterRequest request) {
  schema::Job& job = *request.mutable_job();
  http::Query query;
  query.add("version", std::to_string(job.version()));
  schema::JobSubmission file;
  const Result<> found = co_await context.get_into(project_path(job.id()) + "/submission", std::move(query), &file);
  if (found.ok()) *request.mutable_submission() = std::move(file);

  request.set_enforce_index(true);
  request.set_job_modify_index(job.job_modify_index());
  request.set_keep_images(true);
  job.clear_version_tag();
  job.set_stable(false);
  job.clear_nomad_token_id();

  schema::JobRegisterReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/jobs", {}, request, &reply));
  co_return reply;
}

Result<std::optional<Duration>> kill_timeout_of(const Flags& flags) {
  if (!flags.given("timeout")) return std::optional<Duration>();
  STEPPE_TRY(const int64_t seconds, flags.count("timeout", 0));
  return std::optional<Duration>(std::chrono::seconds(seconds));
}

io::Task<Result<schema::JobAllocationsReply>> await_stop(Context& context, const schema::Job& job,
                                                         compose::Names groups, std::optional<Duration> timeout) {
  const MonoTime limit = context.loop().now() + time_to_stop(job);
  BlockingRead watch(context, project_path(job.id()) + "/allocations", "Allocations");
  std::map<std::string, MonoTime> kill_at;  // by allocation and task
  for (MonoTime until = limit;;) {
    schema::JobAllocationsReply reply;
    STEPPE_CO_TRY_VOID(co_await watch.next(reply, std::exchange(until, limit)));
    const MonoTime now = context.loop().now();

    std::string busy;
    std::vector<io::Task<Result<>>> kills;
    for (const schema::AllocListStub& alloc : reply.allocations()) {
      if (!groups.empty() && !groups.contains(alloc.task_group())) continue;
      if (alloc.client_status() != "running" && alloc.client_status() != "pending") continue;

      busy = alloc.node_name();
      for (const auto& [task, state] : alloc.task_states()) {
        if (!timeout || state.events().empty() || state.events().rbegin()->type() != "Killing") continue;

        MonoTime& at = kill_at.try_emplace(alloc.id() + task, now + *timeout).first->second;
        if (now >= at) {
          kills.push_back(kill_task(context, alloc.id(), task));
          at = now + kKillAgain;
        }
        until = std::min(until, at);
      }
    }

    if (busy.empty()) co_return reply;
    if (now > limit)
      co_return Error(Code::kUnavailable,
                      std::format("node {} has not stopped it yet: run the command again later", busy));
    (void)co_await run_together(context.loop(), std::move(kills), kWritesTogether);
  }
}

io::Task<Result<>> kill_task(Context& context, std::string alloc_id, std::string task) {
  schema::AllocSignalRequest request;
  request.set_signal("SIGKILL");
  request.set_task(task);
  co_return co_await context.put_into(std::format("/v1/client/allocation/{}/signal", alloc_id), {}, request, nullptr);
}

io::Task<Result<schema::Evaluation>> await_evaluation(Context& context, std::string eval_id) {
  const MonoTime limit = context.loop().now() + kStartLimit;
  schema::Evaluation eval;
  while (!eval_id.empty()) {
    BlockingRead watch(context, "/v1/evaluation/" + eval_id);
    do {
      if (context.loop().now() > limit) co_return Error(Code::kUnavailable, "the servers have not placed it yet");
      STEPPE_CO_TRY_VOID(co_await watch.next(eval, limit));
    } while (eval.status() == "pending");
    STEPPE_CO_TRY(eval_id, co_await superseding_eval(context, eval));
  }
  co_return eval;
}

io::Task<Result<>> await_placed(Context& context, std::string eval_id) {
  const MonoTime limit = context.loop().now() + kStartLimit;
  STEPPE_CO_TRY(const schema::Evaluation eval, co_await await_evaluation(context, std::move(eval_id)));
  if (!eval.failed_tg_allocs().empty()) {
    const auto& [group, metric] = *eval.failed_tg_allocs().begin();
    co_return Error(Code::kUnavailable, std::format("{} was not placed:\n{}", group, show_metric(metric, false, "  ")));
  }

  BlockingRead watch(context, "/v1/evaluation/" + eval.id() + "/allocations", "Allocations");
  while (true) {
    schema::EvalAllocationsReply placed;
    STEPPE_CO_TRY_VOID(co_await watch.next(placed, limit));
    std::string waiting;
    for (const schema::AllocListStub& alloc : placed.allocations()) {
      if (waiting.empty() && alloc.create_index() >= eval.create_index()) waiting = why_pending(alloc);
    }

    if (waiting.empty()) co_return Result<>();
    if (context.loop().now() > limit) co_return Error(Code::kUnavailable, printable(waiting));
  }
}

// The result of a check stays on its node, so no query of the servers can wait for it.
io::Task<Result<>> await_healthy(Context& context, const schema::Job& job, compose::Names groups, HealthChecks checks) {
  const MonoTime limit = context.loop().now() + kStartLimit;
  std::set<std::string> told;
  while (true) {
    STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context, job.id()));
    std::vector<std::pair<const schema::TaskGroup*, const schema::AllocListStub*>> awaited;
    std::vector<std::string> checked;
    for (const schema::AllocListStub& alloc : reply.allocations()) {
      const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
      if (group == nullptr || !groups.contains(group->name()) || alloc.client_status() == "complete") continue;

      awaited.emplace_back(group, &alloc);
      if (checks == HealthChecks::kIgnore || alloc.client_status() != "running") continue;
      checked.push_back(alloc.id());
    }
    std::map<std::string, schema::AllocChecksReply> results = co_await checks_of(context, std::move(checked));

    std::string waiting;
    for (const auto& [group, alloc] : awaited) {
      STEPPE_CO_TRY(const std::string reason,
                    why_not_healthy(*group, *alloc, results[alloc->id()], checks, context.now_ns()));
      if (!reason.empty()) waiting = printable(reason);
    }

    if (waiting.empty()) co_return Result<>();
    if (context.loop().now() > limit) co_return Error(Code::kUnavailable, waiting);
    if (told.insert(waiting).second) context.ui().line("Waiting: " + waiting);
    co_await context.await_news(std::chrono::seconds(1), {"/v1/allocations"});
  }
}

io::Task<int> delegate(Context& context, Run command, std::vector<std::string> options,
                       std::vector<std::string> operands) {
  std::vector<Spec> specs;
  specs.reserve(options.size());
  for (const std::string_view option : options) specs.push_back({option.substr(1, option.find('=') - 1)});

  operands.insert(operands.begin(), "--");
  operands.insert(operands.begin(), options.begin(), options.end());
  const Result<Flags> flags = Flags::parse(specs, operands);
  if (!flags.ok()) co_return misused(context, flags.error().message());
  co_return co_await command(context, *flags);
}

}  // namespace steppe::cli
