// `compose up`. ProjectLaunch deploys the files, and this tells the result.
#include <algorithm>
#include <format>

#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/compose/project_launch.h"
#include "agent/cli/compose/release_start.h"
#include "agent/cli/compose/service_restarts.h"
#include "agent/cli/ingress/commands.h"
#include "agent/cli/job/job_ties.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/update_kind.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

Result<> check_up_flags(const Flags& flags) {
  const std::string pull = flags.text("pull", "always");
  if (pull != "always" && pull != "missing" && pull != "never")
    return {Code::kInvalid, "-pull takes always, missing or never"};
  if (flags.on("force-recreate") && (flags.on("no-recreate") || flags.on("detach")))
    return {Code::kInvalid, "-force-recreate cannot be combined with -no-recreate or -detach"};
  STEPPE_TRY_VOID(translate_options(flags));
  return {};
}

bool waits_for_verdict(const Flags& flags) { return !flags.on("d") || flags.on("wait"); }

Result<> apply_scale(const Flags& flags, compose::Project& project) {
  for (const std::string& pair : flags.list("scale")) {
    const std::vector<std::string_view> parts = split(pair, '=');
    compose::Node* service = parts.size() == 2 ? project.root.find("services")->find(parts[0]) : nullptr;
    if (service == nullptr || !parse_uint(parts[1]).ok())
      return {Code::kInvalid,
              std::format("-scale takes SERVICE=NUMBER with a service of the project, not \"{}\"", printable(pair))};

    if (compose::Node* deploy = service->find("deploy")) deploy->erase("replicas");
    service->set("scale", service->scalar(std::string(parts[1])));
  }
  return {};
}

// Acts on the allocations that the deployment has left in place. As in Docker, a service that had completed runs again.
io::Task<Result<>> renew_unchanged(Context& context, const Flags& flags, const ProjectLaunch& launch) {
  STEPPE_CO_TRY(const schema::AllocListReply now, co_await project_allocations(context, launch.job().id()));
  STEPPE_CO_TRY(const compose::Names named, tasks_named(launch.job(), flags.words()));
  const compose::Names groups = groups_with_tasks(launch.job(), named);

  // A service that was stopped has come back with its writable layer.
  std::vector<schema::AllocListStub> kept(launch.allocations_before().allocations().begin(),
                                          launch.allocations_before().allocations().end());
  for (const schema::AllocListStub& alloc : now.allocations()) {
    const schema::TaskGroup* before = model::find_group(launch.job_before(), alloc.task_group());
    if (flags.on("force-recreate") && before != nullptr && model::is_stopped(*before)) kept.push_back(alloc);
  }

  // After `up -d`, replicas of an earlier version may still wait for their turn.
  std::map<std::string, uint64_t> newest;  // by group
  for (const schema::AllocListStub& alloc : now.allocations())
    newest[alloc.task_group()] = std::max(newest[alloc.task_group()], alloc.job_version());

  std::vector<DueRestart> completed;
  for (const schema::AllocListStub& alloc : kept) {
    const std::string& name = alloc.task_group();
    const auto present = std::ranges::find(now.allocations(), alloc.id(), &schema::AllocListStub::id);
    if (!groups.contains(name) || present == now.allocations().end()) continue;
    if (!waits_for_verdict(flags) && present->job_version() < newest[name]) continue;

    if (flags.on("force-recreate")) {
      STEPPE_CO_TRY(const http::Response answer,
                    co_await context.request("POST", std::format("/v1/allocation/{}/stop", alloc.id()), {}));
      schema::AllocStopReply reply;
      STEPPE_CO_TRY_VOID(read_answer(answer.body, &reply));
      STEPPE_CO_TRY_VOID(co_await await_placed(context, reply.eval_id()));
    } else if (has_completed(alloc, name) && !model::runs_once(launch.job(), *model::find_group(launch.job(), name))) {
      completed.push_back({alloc, {name}});
    }
  }
  co_return co_await restart_services(context, launch.job(), std::move(completed), std::nullopt);
}

// Returns the exit code.
io::Task<int> await_release(Context& context, const Flags& flags, ProjectLaunch& launch) {
  if (!launch.has_nothing_to_deploy()) {
    if (waits_for_verdict(flags)) co_return co_await launch.await();

    const Result<bool> started = co_await await_release_start(context, launch.reply().eval_id());
    if (!started.ok()) co_return fail(context, "waiting for the services", started.error());
    if (!*started) co_return co_await launch.await();
  }

  const bool has_its_files = co_await launch.confirm_files();
  co_return has_its_files ? 0 : 1;
}

bool may_have_new_homes(const schema::Job& before, const schema::Job& after) {
  return std::ranges::any_of(after.task_groups(), [&](const schema::TaskGroup& group) {
    const schema::TaskGroup* old = model::find_group(before, group.name());
    return old == nullptr || model::group_data(*old).size() < model::group_data(group).size();
  });
}

}  // namespace

io::Task<int> compose_up(Context& context, const Flags& flags) {
  if (const Result<> checked = check_up_flags(flags); !checked.ok())
    co_return misused(context, checked.error().message());
  Result<compose::Project> project = read_project(context, flags, flags.words());
  if (!project.ok()) co_return refuse_project(context, project.error());
  if (const Result<> scaled = apply_scale(flags, *project); !scaled.ok())
    co_return misused(context, scaled.error().message());

  const auto part = flags.on("no-deps") ? LaunchScope::Part::kAlone : LaunchScope::Part::kWithDependencies;
  ProjectLaunch launch(context, flags, *std::move(project), {flags.words(), part, flags.on("no-recreate")});
  const std::optional<int> ended = co_await launch.submit();
  if (launch.reply().unchanged() || (ended == 0 && launch.chosen().empty()))
    context.ui().line("Nothing has changed, so the job has no new version");
  if (ended) co_return *ended;
  if (flags.on("detach")) {
    context.ui().line("Evaluation ID: " + launch.reply().eval_id());
    co_return 0;
  }

  const int status = co_await await_release(context, flags, launch);
  if (flags.on("verbose") || may_have_new_homes(launch.job_before(), launch.job()))
    co_await note_homes(context, launch.job());
  if (status != 0) co_return status;

  const Context::ReadAhead ahead = co_await (
      launch.has_nothing_to_deploy() ? read_health_ahead(context, launch.job().id(), launch.allocations_before())
                                     : context.read_ahead({}));
  const Result<> renewed = co_await renew_unchanged(context, flags, launch);
  if (!renewed.ok()) co_return fail(context, "starting a service again", renewed.error());

  // Without a new version, no deployment has looked at the services. Only the stored job has all deadlines.
  Result<> healthy;
  const HealthChecks checks = waits_for_verdict(flags) ? HealthChecks::kHeed : HealthChecks::kIgnore;
  if (launch.reply().unchanged())
    healthy = co_await await_healthy(context, launch.job_before(), launch.chosen(), checks);

  const Result<> shown = co_await show_project(context, launch.job());
  if (!shown.ok()) context.ui().warn(shown.error().message());
  if (!healthy.ok()) co_return fail(context, "waiting for the services", healthy.error());
  const bool has_its_names = co_await tell_addresses(context, launch.job(), launch.reply().job_modify_index());
  co_return has_its_names ? 0 : 1;
}

}  // namespace steppe::cli
