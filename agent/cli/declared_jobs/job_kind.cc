#include <algorithm>

#include "agent/cli/declared_jobs/job_export.h"
#include "agent/cli/declared_jobs/job_files.h"
#include "agent/cli/declared_jobs/job_health.h"
#include "agent/cli/declared_jobs/job_plan.h"
#include "agent/cli/declared_jobs/kinds.h"
#include "agent/cli/declared_jobs/projects.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/model/image_pins.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli::declared {
namespace {

io::Task<Result<Objects>> find_one_job(Session& session, const Key& key) {
  const JobName name{key.name, key.space};
  STEPPE_CO_TRY(const std::optional<schema::Job> job, co_await fetch_job(session.context, name));
  if (!job) co_return Objects();
  co_return Objects{
      {.space = key.space, .name = key.name, .index = job->job_modify_index(), .create_index = job->create_index()}};
}

// KeepImages would also keep the servers from pinning an image that is new, so that one is named in Redeploy.
void keep_pins(const schema::Job& stored, schema::JobRegisterRequest& request) {
  std::set<std::pair<std::string, std::string>> known;  // by group
  bool keeps_one = false;
  for (const schema::TaskGroup& group : stored.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      known.emplace(group.name(), model::with_fixed_variables(stored, group, task, model::image_of(task)));
      keeps_one = keeps_one || std::ranges::any_of(task.artifacts(), &schema::TaskArtifact::has_model_pin);
    }
  }

  std::vector<schema::TaskOfGroup> changed;
  for (const schema::TaskGroup& group : request.job().task_groups()) {
    const schema::TaskGroup* before = model::find_group(stored, group.name());
    for (const schema::Task& task : group.tasks()) {
      const std::string image = model::with_fixed_variables(request.job(), group, task, model::image_of(task));
      if (image.empty() || image.contains('@') || image.contains("${")) continue;

      if (before != nullptr && known.contains({group.name(), image})) {
        keeps_one = keeps_one || std::ranges::any_of(before->tasks(), &schema::Task::has_image_pin);
      } else {
        changed.emplace_back().set_group(group.name());
        changed.back().set_task(task.name());
      }
    }
  }

  request.set_keep_images(keeps_one);
  if (keeps_one) request.mutable_redeploy()->Add(changed.begin(), changed.end());
}

io::Task<Result<>> register_job(Context& context, const DeclaredJob& declared, uint64_t index) {
  schema::JobRegisterRequest request;
  *request.mutable_job() = declared.job;
  *request.mutable_submission() = submission_of(declared);
  request.set_enforce_index(true);
  request.set_job_modify_index(index);
  if (declared.stored) keep_pins(*declared.stored, request);

  STEPPE_CO_TRY_VOID(co_await upload_artifacts(context, declared.job, declared.artifacts));
  Result<> put = co_await context.put_into("/v1/jobs", in_space(declared.name.space), request, nullptr);

  // Redeploy requires that a node can look the tag up now, which `job run` does not.
  if (!put.ok() && !request.redeploy().empty()) {
    request.clear_redeploy();
    put = co_await context.put_into("/v1/jobs", in_space(declared.name.space), request, nullptr);
    if (put.ok()) context.ui().warn("A new image is not pinned, since its tag could not be looked up.");
  }
  if (put.ok()) co_return put;

  // Nomad's API has no status for a conflict.
  if (put.error().message().contains("Enforcing job modify index"))
    co_return Error(Code::kExists, "it was changed in the cluster since the plan");
  co_return Error(put.error().code(), without_secrets(put.error().message(), declared.secrets));
}

io::Task<Result<>> apply_job(Session& session, const Change& change) {
  DeclaredJob& declared = job_of(*change.wanted);
  if (!declared.is_parsed) co_return Error(Code::kNotFound, "its secret inputs were missing when it was planned");

  const uint64_t index = change.live == nullptr ? 0 : change.live->index;
  const auto submit = declared.form == DeclaredJob::Form::kProject ? deploy_project : register_job;
  STEPPE_CO_TRY_VOID(co_await submit(session.context, declared, index));
  STEPPE_CO_TRY(declared.stored, co_await fetch_job(session.context, declared.name));
  co_return Result<>();
}

// It is not purged, so its history and the record of its data stay.
io::Task<Result<>> stop_job(Session& session, const Change& change) {
  STEPPE_CO_TRY_VOID(
      co_await session.context.request("DELETE", job_route(change.live->name), in_space(change.live->space)));
  co_return Result<>();
}

}  // namespace

Kind job_kind() {
  return {.name = "job",
          .stage = Stage::kJobs,
          .in_nomad = true,
          .list = list_jobs,
          .read = read_jobs,
          .write = export_jobs,
          .plan = plan_job,
          .apply = apply_job,
          .remove = stop_job,
          .pending = job_pending,
          .find = find_one_job};
}

}  // namespace steppe::cli::declared
