#include "agent/cli/compose/one_off_jobs.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/namesakes.h"
#include "agent/cli/compose/project_history.h"
#include "agent/compose/changes/sent_files.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"

namespace steppe::cli {

io::Task<Result<schema::JobRegisterReply>> submit_one_off(Context& context, const schema::Job& project,
                                                          schema::JobRegisterRequest request) {
  if (std::optional<schema::Job> recorded = compose::with_sent_files(project, request.job())) {
    schema::JobRegisterRequest record = request;
    *record.mutable_job() = *std::move(recorded);
    STEPPE_CO_TRY_VOID(co_await resubmit_job(context, std::move(record)));
  }

  *request.mutable_job() = model::as_one_off_job(request.job());
  request.clear_submission();
  request.set_keep_images(true);
  schema::JobRegisterReply reply;
  const Result<> submitted = co_await context.put_into("/v1/jobs", {}, request, &reply);
  if (submitted.ok()) co_return reply;

  // UPGRADE-FROM(0.3.0): its leader refuses the job with this text, and with no code of its own.
  if (submitted.error().message().contains("'Dispatched' set"))
    co_return Error(Code::kUnsupported,
                    "the leading server has an earlier release, which cannot run a one-off container as a job of its "
                    "own: upgrade the servers, or use `compose exec`");
  co_return submitted.error();
}

io::Task<Result<>> stop_one_off(Context& context, std::string job_id) {
  STEPPE_CO_TRY_VOID(co_await context.request("DELETE", project_path(job_id), {}));
  co_return Result<>();
}

io::Task<Result<std::vector<std::string>>> stop_named_one_offs(Context& context, const Flags& flags) {
  const Result<std::string> project = project_name(context, flags);
  if (flags.words().empty() || !project.ok()) co_return flags.words();
  STEPPE_CO_TRY(const std::optional<Duration> timeout, kill_timeout_of(flags));
  STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context, *project));

  std::vector<std::string> others;
  for (const std::string& word : flags.words()) {
    const std::string id = model::one_off_job_id(*project, compose::task_name(word));
    if (!std::ranges::contains(reply.allocations(), id, &schema::AllocListStub::job_id)) {
      others.push_back(word);
      continue;
    }

    STEPPE_CO_TRY(const schema::Job parent, co_await deployed_job(context, flags));
    STEPPE_CO_TRY_VOID(co_await refuse_other_project(context, flags, parent));

    schema::Job job = parent;
    job.set_id(id);
    STEPPE_CO_TRY_VOID(co_await stop_one_off(context, id));
    STEPPE_CO_TRY_VOID(co_await await_stop(context, job, {}, timeout));
    context.ui().line("Stopped " + printable(compose::task_name(word)));
  }
  co_return others;
}

schema::Job with_one_offs(schema::Job project, const schema::AllocListReply& allocs) {
  compose::remove_groups(project, compose::is_record_of_files);
  for (const schema::AllocListStub& alloc : allocs.allocations()) {
    if (alloc.job_id() == project.id() || alloc.desired_status() != "run") continue;
    compose::stop_by_groups(project);
    if (model::find_group(project, alloc.task_group()) != nullptr) continue;

    schema::TaskGroup& group = *project.add_task_groups();
    group.set_name(alloc.task_group());
    group.set_count(1);
    group.add_tasks()->set_name(alloc.task_group());
    (*group.mutable_meta())[job_settings::kOneOff.key] = alloc.task_group();
  }
  return project;
}

io::Task<Result<schema::Job>> with_one_offs(Context& context, schema::Job project,
                                            const schema::AllocListReply& allocs) {
  project = with_one_offs(std::move(project), allocs);
  for (const schema::AllocListStub& alloc : allocs.allocations()) {
    if (alloc.job_id() == project.id() || alloc.allocated_resources().shared().ports().empty()) continue;

    schema::Job job;
    const Result<> found = co_await context.get_into(project_path(alloc.job_id()), {}, &job);
    if (!found.ok()) continue;  // An allocation outlasts the purge of its job.

    compose::remove_groups(project, [&](const schema::TaskGroup& group) { return group.name() == alloc.task_group(); });
    project.mutable_task_groups()->MergeFrom(job.task_groups());
  }
  co_return project;
}

io::Task<Result<std::optional<schema::Job>>> find_with_one_offs(Context& context, std::string project) {
  STEPPE_CO_TRY(std::optional<schema::Job> job, co_await find_project_job(context, project));
  if (!job) co_return job;

  STEPPE_CO_TRY(const schema::AllocListReply allocs, co_await project_allocations(context, project));
  co_return std::optional(with_one_offs(*std::move(job), allocs));
}

io::Task<Result<schema::AllocListReply>> one_off_allocations(Context& context, std::string project) {
  http::Query query;
  query.add("filter", std::format("JobID matches \"^{}\"", model::one_off_job_id(project, "")));
  schema::AllocListReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/allocations", std::move(query), &reply, "Allocations"));
  co_return reply;
}

}  // namespace steppe::cli
