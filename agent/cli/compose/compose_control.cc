// `compose stop`, `start`, `restart` and `pull`. They act on the project as it is deployed, and apply no change of its files.
#include <algorithm>
#include <format>

#include "agent/cli/compose/blocking_reads.h"
#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/namesakes.h"
#include "agent/cli/compose/one_off.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/compose/pulled_images.h"
#include "agent/cli/compose/release_start.h"
#include "agent/cli/compose/service_restarts.h"
#include "agent/cli/compose/trial_plan.h"
#include "agent/cli/job/commands.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/pinned_image.h"

namespace steppe::cli {
namespace {

io::Task<Result<>> stop_services(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const std::vector<std::string> services, co_await stop_named_one_offs(context, flags));
  if (services.empty() && !flags.words().empty()) co_return Result<>();

  STEPPE_CO_TRY(const std::optional<Duration> timeout, kill_timeout_of(flags));
  STEPPE_CO_TRY(const schema::Job job, co_await deployed_job(context, flags));
  STEPPE_CO_TRY_VOID(co_await refuse_other_project(context, flags, job));
  STEPPE_CO_TRY(const compose::Names tasks, tasks_named(job, services));
  const compose::Names groups = groups_with_tasks(job, tasks);

  schema::JobRegisterRequest request;
  *request.mutable_job() = job;
  compose::Names one_offs;
  for (schema::TaskGroup& group : *request.mutable_job()->mutable_task_groups()) {
    if (!groups.contains(group.name())) continue;

    for (const schema::Task& task : group.tasks()) {
      if (tasks.contains(task.name())) continue;
      co_return Error(Code::kInvalid,
                      std::format("services that share a network stop together: name {} too", task.name()));
    }
    if (model::is_one_off(group)) one_offs.insert(group.name());
    else model::stop_group(group);
  }

  if (!job.stop() && groups != one_offs) STEPPE_CO_TRY_VOID(co_await resubmit_job(context, std::move(request)));
  for (const std::string& name : one_offs) STEPPE_CO_TRY_VOID(co_await remove_one_off(context, job.id(), name));
  if (!groups.empty()) STEPPE_CO_TRY_VOID(co_await await_stop(context, job, groups, timeout));
  for (const std::string& task : tasks) context.ui().line("Stopped " + printable(task));
  co_return Result<>();
}

// `down` deletes the variables, and a task would wait for its own for ever.
io::Task<Result<>> require_variables(Context& context, const schema::Job& job, const schema::TaskGroup& group) {
  for (const schema::Task& task : group.tasks()) {
    if (compose::items_read_by(task.SerializeAsString()).empty()) continue;

    const std::string path = std::format("/v1/var/nomad/jobs/{}/{}/{}", job.id(), group.name(), task.name());
    STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("GET", path, {}));
    if (answer.status == 404)
      co_return Error(Code::kNotFound,
                      std::format("the secrets of {} were deleted: `compose up` stores them again", task.name()));
  }
  co_return Result<>();
}

// Returns the exit code, which is 0 if none of the groups was stopped.
io::Task<Result<int>> start_stopped(Context& context, const Flags& flags, schema::Job job, compose::Names groups) {
  compose::stop_by_groups(job);
  std::vector<io::Task<Result<>>> checks;
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    if (!groups.contains(group.name()) || !model::is_stopped(group)) continue;

    checks.push_back(require_variables(context, job, group));
    model::start_group(group);
  }
  if (checks.empty()) co_return 0;
  STEPPE_CO_TRY_VOID(co_await run_together(context.loop(), std::move(checks), kWritesTogether));

  schema::JobRegisterRequest request;
  *request.mutable_job() = std::move(job);
  STEPPE_CO_TRY(const schema::JobRegisterReply reply, co_await resubmit_job(context, std::move(request)));
  if (!flags.on("wait")) {
    STEPPE_CO_TRY(const bool has_started, co_await await_release_start(context, reply.eval_id()));
    if (has_started) co_return 0;
  }
  co_return co_await monitor_eval(context, reply.eval_id(), false);
}

io::Task<Result<>> replace_failed(Context& context, std::string project) {
  schema::JobEvaluateRequest request;
  request.set_job_id(project);
  request.mutable_eval_options()->set_force_reschedule(true);
  schema::JobRegisterReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into(project_path(project) + "/evaluate", {}, request, &reply));
  co_return co_await await_placed(context, reply.eval_id());
}

enum class IfRunning : uint8_t { kLeave, kRestart };

io::Task<Result<int>> start_services(Context& context, const Flags& flags, IfRunning running) {
  STEPPE_CO_TRY(const std::optional<Duration> timeout, kill_timeout_of(flags));
  STEPPE_CO_TRY(const schema::Job job, co_await deployed_job(context, flags));
  STEPPE_CO_TRY_VOID(co_await refuse_other_project(context, flags, job));
  STEPPE_CO_TRY(const compose::Names tasks, tasks_named(model::as_deployed(job), flags.words()));
  STEPPE_CO_TRY(const schema::AllocListReply before, co_await project_allocations(context, job.id()));

  compose::Names groups = groups_with_tasks(job, tasks);
  if (running == IfRunning::kLeave) groups = compose::with_dependencies(job, std::move(groups));
  STEPPE_CO_TRY(const int status, co_await start_stopped(context, flags, job, groups));
  if (status != 0) co_return status;

  bool has_failed = false;
  std::vector<DueRestart> due;
  for (const schema::AllocListStub& alloc : before.allocations()) {
    compose::Names due_tasks;
    for (const auto& [task, state] : alloc.task_states()) {
      if (!tasks.contains(task)) continue;

      has_failed = has_failed || state.failed();
      if (running == IfRunning::kRestart ? state.started_at() != 0 : has_completed(alloc, task)) due_tasks.insert(task);
    }

    const bool is_live = alloc.client_status() == "running" || alloc.client_status() == "pending";
    if (is_live && !due_tasks.empty() && !job.stop()) due.push_back({alloc, std::move(due_tasks)});
  }
  STEPPE_CO_TRY_VOID(co_await restart_services(context, job, std::move(due), timeout));
  if (has_failed) STEPPE_CO_TRY_VOID(co_await replace_failed(context, job.id()));

  STEPPE_CO_TRY(const schema::Job started, co_await deployed_job(context, flags));
  STEPPE_CO_TRY_VOID(co_await show_project(context, started, tasks));
  co_return 0;
}

io::Task<Result<>> pull_services(Context& context, const Flags& flags, schema::Job job) {
  STEPPE_CO_TRY_VOID(co_await refuse_other_project(context, flags, job));
  STEPPE_CO_TRY(const compose::Names tasks, tasks_named(job, flags.words()));
  const compose::Names awaited =
      flags.on("include-deps") ? compose::with_dependencies(job, groups_with_tasks(job, tasks)) : compose::Names();

  std::vector<const schema::Task*> tagged;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const bool is_meant = tasks.contains(task.name()) || awaited.contains(group.name());
      if (is_meant && !model::image_of(task).contains('@')) tagged.push_back(&task);
    }
  }

  STEPPE_CO_TRY(const auto digests, co_await look_up_tags(context, job, tagged));
  STEPPE_CO_TRY(PulledImages pulled, co_await PulledImages::read(context, job));
  std::vector<std::string> lines;
  for (const schema::Task* task : tagged) {
    const std::string& digest = digests.at(task->name());
    if (pulled.add(*task, digest))
      lines.push_back(std::format("{}: {} has moved to {}", task->name(), model::image_of(*task), digest));
  }
  STEPPE_CO_TRY_VOID(co_await pulled.store(context));
  if (flags.on("q") || flags.on("quiet")) co_return Result<>();

  for (const std::string& line : lines) context.ui().line(printable(line));
  context.ui().line(lines.empty() ? "No tag has moved" : "The next `compose up` deploys that");
  co_return Result<>();
}

}  // namespace

io::Task<int> compose_stop(Context& context, const Flags& flags) {
  const Result<> stopped = co_await stop_services(context, flags);
  co_return stopped.ok() ? 0 : fail(context, "stopping services", stopped.error());
}

io::Task<int> compose_start(Context& context, const Flags& flags) {
  const Result<int> status = co_await start_services(context, flags, IfRunning::kLeave);
  co_return status.ok() ? *status : fail(context, "starting services", status.error());
}

io::Task<int> compose_restart(Context& context, const Flags& flags) {
  const Result<int> status = co_await start_services(context, flags, IfRunning::kRestart);
  co_return status.ok() ? *status : fail(context, "restarting services", status.error());
}

io::Task<int> compose_pull(Context& context, const Flags& flags) {
  Result<schema::Job> job = co_await deployed_job(context, flags);
  if (!job.ok() && job.error().code() == Code::kNotFound) {
    context.ui().line("The project is not deployed. Its first `compose up` pulls the images");
    co_return 0;
  }
  if (!job.ok()) co_return fail(context, "looking for the project's job", job.error());

  const Result<> pulled = co_await pull_services(context, flags, *std::move(job));
  co_return pulled.ok() ? 0 : fail(context, "pulling images", pulled.error());
}

}  // namespace steppe::cli
