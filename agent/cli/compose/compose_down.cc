#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/blocking_reads.h"
#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/namesakes.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/compose/project_storage.h"
#include "agent/cli/compose/project_variables.h"
#include "agent/cli/compose/project_volumes.h"
#include "agent/compose/changes/plan.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// Deleting a variable that is gone would succeed too.
io::Task<Result<>> delete_variable(Context& context, std::string path) {
  STEPPE_CO_TRY(const http::Response found, co_await context.exchange("GET", "/v1/var/" + path, {}));
  if (found.status == 404) co_return Result<>();
  STEPPE_CO_TRY_VOID(co_await delete_unless_missing(context, "/v1/var/" + path, {}, "the variable " + path));
  co_return Result<>();
}

// No variable has the index 1, so this deletion ends with a conflict if it is allowed.
io::Task<Result<>> check_right_to_variable(Context& context, std::string path) {
  http::Query query;
  query.add("cas", "1");
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("DELETE", "/v1/var/" + path, std::move(query)));
  if (answer.status == 403) co_return refusal(answer).wrap("the variable " + path);
  co_return Result<>();
}

// Includes those of services that the file no longer has.
io::Task<Result<>> for_each_variable(Context& context, std::string project,
                                     io::Task<Result<>> (*act)(Context&, std::string)) {
  STEPPE_CO_TRY(const auto use, co_await item_use_of_project(context, project));
  std::vector<io::Task<Result<>>> steps;
  steps.reserve(use.size());
  for (const auto& [path, items] : use) steps.push_back(act(context, path));
  co_return co_await run_together(context.loop(), std::move(steps), kWritesTogether);
}

// No home lists a cache, or an image's volume in a project with several instances or on every node.
bool may_have_unlisted_volumes(const schema::Job& job) {
  if (job.type() == "system" || model::instance_count(job) > 1) return true;

  const auto has_key = [](const auto& owner) { return owner.meta().contains(job_settings::kCache.key); };
  return has_key(job) || std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
           return has_key(group) || std::ranges::any_of(group.tasks(), has_key);
         });
}

class ProjectRemoval {
 public:
  ProjectRemoval(Context& context, const Flags& flags)
      : context_(context), flags_(flags), with_volumes_(flags.on("v") || flags.on("volumes") || flags.on("binds")) {}

  // With -p, a file is needed only to say which volumes are external.
  Result<> read_files() {
    name_ = flags_.text("p", flags_.text("project-name"));
    if (!name_.empty() && !with_volumes_) return {};

    STEPPE_TRY(compose::Project project, read_project(context_, flags_));
    name_ = project.name;
    project_ = std::move(project);
    return {};
  }

  // Changes nothing.
  io::Task<Result<>> check() {
    STEPPE_CO_TRY(timeout_, kill_timeout_of(flags_));
    STEPPE_CO_TRY(job_, co_await find_project_job(context_, name_));
    if (job_) {
      STEPPE_CO_TRY(one_offs_, co_await one_off_allocations(context_, name_));
      for (const schema::AllocListStub& alloc : one_offs_.allocations())
        volumes_.nodes[alloc.node_id()] = alloc.node_name();
    }
    if (job_ && project_) {
      const auto change = with_volumes_ ? compose::ProjectChange::kDeleteVolumes : compose::ProjectChange::kStop;
      STEPPE_CO_TRY(harms_, co_await namesake_harms(context_, *project_, *job_, change));
    }
    if (!with_volumes_ || !project_) co_return Result<>();

    STEPPE_CO_TRY_VOID(co_await read_volumes(*project_));
    STEPPE_CO_TRY_VOID(co_await find_volumes());
    Result<> allowed = co_await check_right_to_delete(context_, volumes_);
    if (allowed.ok() && job_) allowed = co_await for_each_variable(context_, name_, check_right_to_variable);
    co_return std::move(allowed).wrap("nothing was stopped");
  }

  io::Task<int> carry_out() {
    tell_losses(context_, name_, losses());
    if (flags_.on("dry-run")) co_return end_dry_run(context_, harms_);
    const Result<> agreed = co_await agree_to(context_, harms_);
    if (!agreed.ok()) co_return fail(context_, "stopping the project", agreed.error());

    if (job_) {
      const Result<> stopped = co_await stop(*job_);
      if (!stopped.ok()) co_return fail(context_, "stopping the project", stopped.error());

      const Result<> deleted = co_await for_each_variable(context_, name_, delete_variable);
      if (!deleted.ok()) co_return fail(context_, "deleting the project's variables", deleted.error());
    }
    co_await delete_source(context_, name_);

    if (with_volumes_) {
      const Result<> deleted = co_await delete_volumes(context_, volumes_);
      if (!deleted.ok()) co_return fail(context_, "deleting the project's volumes", deleted.error());
    }
    // The job records where the binds are.
    if (!binds_.kept.empty())
      context_.ui().line(printable("These bound paths keep their files: " + join(binds_.kept, ", ") +
                                   (flags_.on("binds") ? ". Other projects have them too" : ". -binds deletes them")));
    if (with_volumes_ && job_ && (binds_.kept.empty() || flags_.on("binds"))) {
      const Result<> purged = co_await purge_project(context_, name_);
      if (!purged.ok()) co_return fail(context_, "purging the project's job", purged.error());
    }

    const char* outcome = with_volumes_ ? "is down" : "is down. Its volumes stay";
    context_.ui().line(std::format("The project {} {}", printable(name_), job_ ? outcome : "does not run"));
    co_return 0;
  }

 private:
  std::vector<std::string> losses() const {
    const bool deletes = with_volumes_ && !volumes_.nodes.empty();
    schema::Job job = job_.value_or(schema::Job());
    if (!job.stop()) job = with_one_offs(std::move(job), one_offs_);
    std::vector<std::string> out = compose::losses_of_removal(job, deletes ? volumes_.own : compose::Names());
    if (deletes && volumes_.may_have_unlisted)
      out.emplace_back("The volumes that its images declare are deleted on each node");
    if (deletes && !binds_.deleted.empty())
      out.push_back("Bound paths whose files in the cluster are deleted: " + join(binds_.deleted, ", "));
    return out;
  }

  io::Task<Result<>> stop(const schema::Job& job) {
    STEPPE_CO_TRY_VOID(co_await context_.request("DELETE", project_path(name_), {}));
    STEPPE_CO_TRY(const schema::JobAllocationsReply ended, co_await await_stop(context_, job, {}, timeout_));
    for (const schema::AllocListStub& alloc : ended.allocations()) volumes_.nodes[alloc.node_id()] = alloc.node_name();

    // The servers have stopped these too.
    schema::Job one_off = job;
    for (const schema::AllocListStub& alloc : one_offs_.allocations()) {
      if (alloc.client_status() != "running" && alloc.client_status() != "pending") continue;
      one_off.set_id(alloc.job_id());
      STEPPE_CO_TRY_VOID(co_await await_stop(context_, one_off, {}, timeout_));
    }
    co_return Result<>();
  }

  io::Task<Result<>> read_volumes(const compose::Project& project) {
    compose::TranslateOptions options;
    STEPPE_CO_TRY_VOID(co_await read_recorded_options(context_, name_, job_, options));
    ProjectFiles files;
    STEPPE_CO_TRY(const compose::Translation translation, compose::translate(project, options, files));

    volumes_.project = name_;
    volumes_.own = translation.volumes;
    volumes_.external = translation.external_volumes;
    for (const compose::Node& service : project.root.find("services")->items)
      volumes_.services.insert(compose::task_name(service.key));
    STEPPE_CO_TRY(binds_, co_await choose_deleted_binds(context_, flags_, options, translation, volumes_));
    co_return Result<>();
  }

  io::Task<Result<>> find_volumes() {
    schema::HomeListReply homes;
    STEPPE_CO_TRY_VOID(co_await context_.get_into(project_path(name_) + "/homes", {}, &homes));
    for (const schema::Home& home : homes.homes()) volumes_.add_home(home);
    if (!job_) {
      harms_ = harms_to_other_writers(homes);
      co_return Result<>();
    }

    schema::JobAllocationsReply reply;
    STEPPE_CO_TRY_VOID(co_await context_.get_into(project_path(name_) + "/allocations", {}, &reply, "Allocations"));
    for (const schema::AllocListStub& alloc : reply.allocations()) volumes_.nodes[alloc.node_id()] = alloc.node_name();
    volumes_.space = job_->namespace_();
    volumes_.may_have_unlisted = may_have_unlisted_volumes(*job_);
    co_return Result<>();
  }

  // After a stopped job is collected, only the homes say whose the volumes are.
  schema::Harms harms_to_other_writers(const schema::HomeListReply& homes) const {
    const auto is_doomed = [&](const schema::HomeData& data) { return volumes_.own.contains(data.name()); };
    for (const schema::Home& home : homes.homes()) {
      if (home.copies().empty() || volumes_.services.contains(home.task_group())) continue;
      if (std::ranges::any_of(home.copies(0).data(), is_doomed))
        return {namesake_harm(
            context_, name_, std::format("its data is from the service {}, which this file lacks", home.task_group()))};
    }
    return {};
  }

  Context& context_;
  const Flags& flags_;
  const bool with_volumes_;
  std::string name_;
  std::optional<compose::Project> project_;
  std::optional<schema::Job> job_;
  schema::AllocListReply one_offs_;
  std::optional<Duration> timeout_;
  ProjectVolumes volumes_;
  BindsAtRemoval binds_;
  schema::Harms harms_;
};

}  // namespace

io::Task<int> compose_down(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);

  ProjectRemoval removal(context, flags);
  if (const Result<> read = removal.read_files(); !read.ok()) co_return refuse_project(context, read.error());
  const Result<> checked = co_await removal.check();
  if (!checked.ok()) co_return fail(context, "checking the project", checked.error());
  co_return co_await removal.carry_out();
}

}  // namespace steppe::cli
