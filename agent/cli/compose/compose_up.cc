// `compose up` changes nothing that runs until the images are pushed and a plan has found a node that allows the project.
#include <unistd.h>

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/external_volumes.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/namesakes.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/content/commands.h"
#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/ingress/commands.h"
#include "agent/cli/job/job_ties.h"
#include "agent/jobspec/parse.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/process.h"

namespace steppe::cli {
namespace {

io::Task<Result<>> build_image(Context& context, const compose::Build& build) {
  std::string program = find_in_path(context.environment(), "docker");
  if (program.empty()) program = find_in_path(context.environment(), "podman");
  if (program.empty()) {
    co_return Error(Code::kNotFound, std::format("neither docker nor podman is installed. Install one, or push the "
                                                 "image as {} with `container image push` and give -no-build",
                                                 build.name));
  }

  STEPPE_CO_TRY(const kernel::Fd input, kernel::memory_file("Dockerfile"));
  if (::pwrite(input.get(), build.dockerfile.data(), build.dockerfile.size(), 0) != std::ssize(build.dockerfile))
    co_return Error::from_errno(errno, "write the Dockerfile");

  // An attestation has the time of the build, and would make each image a new one.
  io::SpawnOptions options{
      .program = program, .arguments = {"build"}, .environment = {"BUILDX_NO_DEFAULT_ATTESTATIONS=1"}};
  options.arguments.insert(options.arguments.end(), build.arguments.begin(), build.arguments.end());
  for (const auto& [key, value] : context.environment())
    options.environment.push_back(std::format("{}={}", key, value));
  options.descriptors = {{input.get(), STDIN_FILENO}, {STDERR_FILENO, STDOUT_FILENO}, {STDERR_FILENO, STDERR_FILENO}};

  context.ui().line(std::format("==> Building {} with {}", build.service, program));
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(context.loop());
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(options));
  STEPPE_CO_TRY(const io::ExitStatus exit, co_await child->wait({}));
  if (!exit.ok()) co_return Error(Code::kInvalid, program + " build has failed");
  co_return Result<>();
}

// Writes the variable if it differs, and returns the item that has each wanted value.
io::Task<Result<std::map<std::string, std::string>>> store_variable(Context& context, const std::string& path,
                                                                    const compose::Items& wanted,
                                                                    const compose::ItemUse& use) {
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("GET", "/v1/var/" + path, {}));
  if (answer.status != 200 && answer.status != 404) co_return refusal(answer);
  schema::Variable stored;
  if (answer.status == 200) STEPPE_CO_TRY_VOID(read_answer(answer.body, &stored));

  const compose::Items items(stored.items().begin(), stored.items().end());
  STEPPE_CO_TRY(const compose::VariablePlan plan, compose::plan_variable(wanted, items, use));
  if (plan.items == items) co_return plan.names;

  schema::Variable changed;
  changed.set_path(path);
  changed.mutable_items()->insert(plan.items.begin(), plan.items.end());
  http::Query query;
  query.add("cas", std::to_string(stored.modify_index()));
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/var/" + path, std::move(query), changed, nullptr));
  context.ui().line(std::format("==> Stored the variable {}", path));
  co_return plan.names;
}

std::set<std::string> services_of_job(const schema::Job& job) {
  std::set<std::string> out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) out.insert(task.name());
  }
  return out;
}

std::vector<std::string> removed_services(const schema::Job& running, const schema::Job& wanted) {
  std::vector<std::string> out;
  std::ranges::set_difference(services_of_job(running), services_of_job(wanted), std::back_inserter(out));
  return out;
}

io::Task<Result<>> refuse_namesake(Context& context, const compose::Project& project, const schema::Job& running) {
  STEPPE_CO_TRY(const Likeness likeness, co_await compare_with_job(context, project, running));
  const std::string doubt = namesake_doubt(likeness, ProjectChange::kReplace);
  if (doubt.empty() && likeness.is_named_by_folder && likeness.folder == Likeness::Folder::kOther) {
    context.ui().warn(printable(
        std::format("This updates the project {} that was deployed from {}", running.id(), likeness.job_folder)));
  }
  if (doubt.empty()) co_return Result<>();

  CommandLine command(likeness.shared.empty() ? "compose down" : "compose up");
  command.in(running.namespace_()).option("-p", running.id());
  co_return Error(Code::kExists, std::format("a project named {} runs already, and {}. Give this one another name with "
                                             "-p. If both are the same project, run {}{}",
                                             running.id(), printable(doubt), command.quoted(context.program()),
                                             likeness.shared.empty() ? " first" : ""));
}

// Refuses a project that no node allows. Other reasons why it is not placed may pass, and the monitor tells of them.
io::Task<Result<>> check_needs(Context& context, const schema::Job& job, const std::vector<compose::Need>& needs) {
  schema::JobPlanRequest request;
  *request.mutable_job() = job;
  schema::JobPlanReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into(project_path(job.id()) + "/plan", {}, request, &reply));

  std::vector<std::string> unmet;
  for (const compose::Need& need : needs) {
    for (const auto& [group, metric] : reply.failed_tg_allocs()) {
      const auto is_its = [&](const auto& filtered) { return filtered.first.contains(need.attribute); };
      const bool is_cause = metric.nodes_exhausted() == 0 && std::ranges::any_of(metric.constraint_filtered(), is_its);
      if (is_cause && !std::ranges::contains(unmet, need.text)) unmet.push_back(need.text);
    }
  }
  if (unmet.empty()) co_return Result<>();
  co_return Error(
      Code::kDenied,
      "no node allows it, so nothing was started. Change a node's configuration, or the file:\n" + join(unmet, "\n"));
}

class ProjectLaunch {
 public:
  ProjectLaunch(Context& context, const Flags& flags, compose::Project project, compose::TranslateOptions options)
      : context_(context), flags_(flags), project_(std::move(project)), options_(std::move(options)) {}

  // Translates the project anew, with all that is known by now.
  Result<> translate() {
    STEPPE_TRY(translation_, compose::translate(project_, options_, files_));
    STEPPE_TRY(*request_.mutable_job(), jobspec::parse(project_.name + ".nomad.hcl", translation_.job_text, {}));
    STEPPE_TRY(artifacts_, read_local_artifacts(context_.environment(), flags_, project_.directory + "/compose",
                                                *request_.mutable_job()));
    request_.mutable_submission()->set_source(folder_comment(project_) + translation_.job_text);
    request_.mutable_submission()->set_format("hcl2");
    return {};
  }

  io::Task<Result<>> prepare() {
    tell_notes(context_, translation_);
    STEPPE_CO_TRY(const std::optional<schema::Job> running, co_await find_project_job(context_, project_.name));
    if (running && running->type() != (request_.job().type().empty() ? "service" : request_.job().type())) {
      co_return Error(Code::kExists,
                      std::format("a project cannot change between -every-node and instances: run {} first",
                                  CommandLine("job stop -purge")
                                      .in(running->namespace_())
                                      .operand(project_.name)
                                      .quoted(context_.program())));
    }

    std::vector<std::string> removed;
    if (running && !running->stop()) {
      STEPPE_CO_TRY_VOID(co_await refuse_namesake(context_, project_, *running));
      removed = removed_services(*running, request_.job());
      STEPPE_CO_TRY_VOID(co_await retry_if_failed(*running));
    }

    // With -every-node, each node has a volume of its own.
    if (request_.job().type() != "system") {
      auto external = new_external_volumes(translation_.external_volumes, running.value_or(schema::Job()));
      STEPPE_CO_TRY_VOID(co_await require_external_volumes(context_, std::move(external)));
    }

    const std::vector<compose::Build> builds =
        flags_.on("no-build") ? std::vector<compose::Build>() : translation_.builds;
    for (const compose::Build& build : builds) {
      STEPPE_CO_TRY_VOID((co_await build_image(context_, build)).wrap("build " + build.service));
      STEPPE_CO_TRY(options_.image_digests[build.name],
                    (co_await push_local_image(context_, build.name, "")).wrap("push " + build.name));
    }
    if (!builds.empty()) STEPPE_CO_TRY_VOID(translate());

    STEPPE_CO_TRY_VOID(co_await upload_artifacts(context_, request_.job(), artifacts_));
    STEPPE_CO_TRY_VOID(co_await check_needs(context_, request_.job(), translation_.needs));

    std::map<std::string, compose::ItemUse> use;
    if (running && !translation_.variables.empty()) {
      STEPPE_CO_TRY(use, co_await item_use_of_project(context_, project_.name));
    }
    for (const auto& [path, items] : translation_.variables) {
      STEPPE_CO_TRY(options_.item_names[path], (co_await store_variable(context_, path, items, use[path])).wrap(path));
    }

    for (const std::string& service : removed)
      context_.ui().line(std::format("==> Removing the service {}. Its volumes stay", printable(service)));
    co_return options_.item_names.empty() && options_.description.empty() ? Result<>() : translate();
  }

  io::Task<int> submit() {
    schema::JobRegisterReply reply;
    const Result<> put = co_await context_.put_into("/v1/jobs", {}, request_, &reply);
    if (!put.ok()) co_return fail(context_, "submitting the project's job", put.error());
    if (!reply.warnings().empty()) context_.ui().warn(reply.warnings());
    tell_moved_images(context_, reply);
    if (reply.unchanged()) context_.ui().line("Nothing has changed, so the job has no new version");
    if (flags_.on("detach")) {
      context_.ui().line("Evaluation ID: " + reply.eval_id());
      co_return 0;
    }

    const int status = co_await monitor_eval(context_, reply.eval_id(), flags_.on("verbose"));
    co_await note_homes(context_, request_.job());
    if (status != 0) co_return status;

    context_.ui().line();
    if (const Result<> shown = co_await show_project(context_, request_.job()); !shown.ok())
      context_.ui().warn(shown.error().message());
    const bool has_its_names = co_await tell_addresses(context_, request_.job(), reply.job_modify_index());
    co_return has_its_names ? 0 : 1;
  }

 private:
  // Only a new version is deployed again. Later runs keep its description, or they would make one more version.
  io::Task<Result<>> retry_if_failed(const schema::Job& running) {
    options_.description = running.ui().description();
    STEPPE_CO_TRY(const bool has_failed, co_await has_version_failed(context_, running));
    if (!has_failed) co_return Result<>();

    options_.description = std::format("Deployed again after version {} failed", running.version());
    context_.ui().line(std::format("==> Version {} has failed, so the project is deployed again", running.version()));
    co_return Result<>();
  }

  Context& context_;
  const Flags& flags_;
  const compose::Project project_;
  compose::TranslateOptions options_;
  ProjectFiles files_;
  compose::Translation translation_;
  std::vector<LocalArtifact> artifacts_;
  schema::JobRegisterRequest request_;
};

}  // namespace

io::Task<int> compose_up(Context& context, const Flags& flags) {
  if (!flags.words().empty())
    co_return misused(context,
                      "This command takes no arguments: it runs the whole project, and replaces only what has changed");
  Result<compose::TranslateOptions> options = translate_options(flags);
  if (!options.ok()) co_return misused(context, options.error().message());
  Result<compose::Project> project = read_project(context, flags);
  if (!project.ok()) co_return refuse_project(context, project.error());

  ProjectLaunch launch(context, flags, *std::move(project), *std::move(options));
  if (const Result<> translated = launch.translate(); !translated.ok())
    co_return refuse_project(context, translated.error());
  const Result<> prepared = co_await launch.prepare();
  if (!prepared.ok()) co_return fail(context, "preparing the project", prepared.error());
  co_return co_await launch.submit();
}

}  // namespace steppe::cli
