#include "agent/cli/declared_jobs/export_comparison.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_base/servers.h"
#include "agent/cli/declared_jobs/declared_job.h"
#include "agent/model/canonicalize.h"
#include "agent/model/connect.h"
#include "agent/model/validate.h"
#include "drivers/api/config_keys.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

template <class Diffs>
bool has_edit(const Diffs& diffs) {
  return std::ranges::any_of(diffs, [](const auto& diff) { return diff.type() != "None"; });
}

io::Task<Result<bool>> ask_nomad(Context& context, const schema::Job& job, std::vector<std::string>& notes) {
  schema::JobPlanRequest request;
  *request.mutable_job() = job;
  request.set_diff(true);
  schema::JobPlanReply plan;
  const Result<> planned =
      co_await context.put_into(job_route(job.id()) + "/plan", in_space(job.namespace_()), request, &plan);
  if (!planned.ok() || has_edit(plan.diff().fields()) || has_edit(plan.diff().objects())) co_return false;

  std::vector<std::string> scaled;
  for (const schema::TaskGroupDiff& group : plan.diff().task_groups()) {
    if (group.type() == "Added" || group.type() == "Deleted" || has_edit(group.objects()) || has_edit(group.tasks()))
      co_return false;

    for (const schema::FieldDiff& field : group.fields()) {
      if (field.type() == "None") continue;
      if (field.name() != "Count") co_return false;
      scaled.push_back(std::format("Group \"{}\" of the {} is scaled to {}, and starts with its file's {}.",
                                   group.name(), describe({"job", job.namespace_(), job.id()}), field.old_value(),
                                   field.new_value()));
    }
  }
  notes.insert(notes.end(), scaled.begin(), scaled.end());
  co_return true;
}

io::Task<std::vector<Result<bool>>> are_same(Session& session, FolderObjects jobs) {
  const size_t count = jobs.size();
  const Result<schema::FolderReply> reply = co_await ask_servers(session, "plan", std::move(jobs));
  if (!reply.ok()) co_return std::vector<Result<bool>>(count, reply.error());

  std::vector<Result<bool>> answers(count, false);
  for (int i = 0; i < reply->verdicts_size(); ++i) answers[i] = reply->verdicts(i).state() == "same";
  co_return answers;
}

}  // namespace

ExportComparison::ExportComparison(Session& session)
    : session_(session), plans_(session.context.loop(), std::bind_front(are_same, std::ref(session))) {}

io::Task<Result<bool>> ExportComparison::gives_stored_job(schema::Job job, const schema::Job& stored,
                                                          std::vector<std::string>& notes) {
  if (session_.is_nomad) {
    job.set_stop(stored.stop());
    co_return co_await ask_nomad(session_.context, job, notes);
  }

  schema::FolderObject object;
  *object.mutable_key() = key_on_wire({"job", stored.namespace_(), stored.id()});
  *object.mutable_job() = std::move(job);
  object.set_starts_stopped(stored.stop());
  co_return co_await plans_.ask(std::move(object));
}

Result<> check_for_steppe(schema::Job job) {
  model::canonicalize(&job);
  model::remove_sidecars(&job);
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      if (!drivers::is_container_driver(task.driver()) && drivers::config_keys(task.driver()).empty())
        return {Code::kUnsupported, std::format("there is no driver {}.", task.driver())};
    }
  }

  // The servers judge the limits that their configuration sets.
  model::add_sidecars(&job);
  const model::Verdict verdict = model::validate(job, {.max_priority = INT16_MAX, .max_count = INT32_MAX});
  if (!verdict.ok()) return {Code::kInvalid, join(verdict.errors, "; ")};
  return {};
}

}  // namespace steppe::cli::declared
