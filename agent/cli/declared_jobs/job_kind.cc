#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_jobs/job_export.h"
#include "agent/cli/declared_jobs/job_files.h"
#include "agent/cli/declared_jobs/job_plan.h"
#include "agent/cli/declared_jobs/kinds.h"
#include "agent/cli/declared_jobs/projects.h"

namespace steppe::cli::declared {
namespace {

io::Task<Result<Objects>> find_one_job(Session& session, const Key& key) {
  const JobName name{key.name, key.space};
  STEPPE_CO_TRY(const std::optional<schema::Job> job, co_await fetch_job(session.context, name));
  if (!job) co_return Objects();
  co_return Objects{
      {.space = key.space, .name = key.name, .index = job->job_modify_index(), .create_index = job->create_index()}};
}

// A plain job waits in Session::unsent, so that many share a request.
io::Task<Result<>> apply_job(Session& session, const Change& change) {
  const DeclaredJob& declared = job_of(*change.wanted);
  const Key key{"job", declared.name.space, declared.name.id};
  if (!declared.is_parsed) co_return Error(Code::kNotFound, "its secret inputs were missing when it was planned");

  session.sent.at(key).set_action("submit");
  session.sent.at(key).set_index(session.verdicts.at(key).index());
  if (declared.form == DeclaredJob::Form::kProject) co_return co_await deploy_project(session, declared);

  STEPPE_CO_TRY_VOID(co_await upload_artifacts(session.context, declared.job, declared.artifacts));
  *session.unsent.emplace_back(session.sent.at(key)).mutable_submission() = submission_of(declared);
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
          .is_never_listed = true,
          .list = list_jobs,
          .read = read_jobs,
          .write = export_jobs,
          .plan = plan_job,
          .apply = apply_job,
          .declare = declare_job,
          .remove = stop_job,
          .find = find_one_job};
}

}  // namespace steppe::cli::declared
