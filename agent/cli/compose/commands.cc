#include "agent/cli/compose/commands.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/content/local_artifacts.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/show.h"
#include "agent/cli/data/commands.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/compose.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/services.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

io::Task<int> compose_convert(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, "This command takes no arguments: name the file with -f");
  const Result<compose::TranslateOptions> options = translate_options(flags);
  if (!options.ok()) co_return misused(context, options.error().message());
  const Result<compose::Project> project = read_project(context, flags);
  if (!project.ok()) co_return refuse_project(context, project.error());

  ProjectFiles files;
  const Result<compose::Translation> translation = compose::translate(*project, *options, files);
  if (!translation.ok()) co_return refuse_project(context, translation.error());
  tell_notes(context, *translation);

  schema::ComposeConvertReply reply;
  for (const auto& [path, items] : translation->variables) {
    schema::ComposeVariable& variable = *reply.add_variables();
    variable.set_path(path);
    variable.mutable_items()->insert(items.begin(), items.end());
    if (!flags.on("variables"))
      context.ui().warn(std::format("The job reads the variable {}, which -variables prints", path));
  }
  if (flags.on("variables")) co_return print_json(context, reply, "variables");

  for (const compose::Build& build : translation->builds)
    context.ui().warn(std::format(
        "The job needs the image {}: build it, and run {}", build.name,
        CommandLine("container image push").in(flags.text("namespace")).operand(build.name).quoted(context.program())));
  context.ui().document(translation->job_text);
  co_return 0;
}

std::string state_of_service(const schema::AllocListStub& alloc, const schema::TaskState& task) {
  if (alloc.client_status() == "unknown" || alloc.client_status() == "lost") return alloc.client_status();
  if (task.state() == "dead") return task.failed() ? "failed" : "completed";
  if (task.state() == "running") return "running";
  return task.events().empty() ? "pending" : "pending: " + task.events().rbegin()->display_message().substr(0, 60);
}

std::string ports_of(const schema::AllocListStub& alloc) {
  std::vector<std::string> out;
  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports())
    out.push_back(std::format("{}:{}->{}", port.host_ip(), port.value(), port.to() > 0 ? port.to() : port.value()));
  return out.size() <= 4 ? join(out, ", ") : std::format("{} and {} more", out[0], out.size() - 1);
}

// Returns "" for a task without checks.
std::string health_of_service(const schema::AllocChecksReply& checks, const std::string& task) {
  std::string out;
  for (const auto& [id, check] : checks.results()) {
    if (!check.task().empty() && check.task() != task) continue;
    if (check.status() == "failure") return " (unhealthy)";
    if (check.status() != "success") out = " (starting)";
    else if (out.empty()) out = " (healthy)";
  }
  return out;
}

io::Task<int> compose_ps(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<std::string> name = project_name(context, flags);
  if (!name.ok()) co_return refuse_project(context, name.error());
  const Result<std::optional<schema::Job>> job = co_await find_project_job(context, *name);
  if (!job.ok()) co_return fail(context, "looking for the project's job", job.error());

  if (flags.on("json")) {
    const Result<schema::AllocListReply> reply = co_await project_allocations(context, *name);
    co_return reply.ok() ? print_json(context, *reply, "allocations")
                         : fail(context, "listing the project's allocations", reply.error());
  }

  const std::optional<schema::Job>& found = *job;
  if (!found || found->stop()) {
    context.ui().line(std::format("The project {} does not run", printable(*name)));
    co_return 0;
  }
  const Result<> shown = co_await show_project(context, *found);
  co_return shown.ok() ? 0 : fail(context, "listing the project's allocations", shown.error());
}

io::Task<int> compose_logs(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes at most one argument: [service]");
  const Result<std::string> name = project_name(context, flags);
  if (!name.ok()) co_return refuse_project(context, name.error());
  const Result<std::optional<schema::Job>> job = co_await find_project_job(context, *name);
  if (!job.ok()) co_return fail(context, "looking for the project's job", job.error());

  const std::string task = flags.words().empty() ? "" : compose::task_name(flags.words()[0]);
  const auto has_it = [&](const schema::TaskGroup& group) {
    return std::ranges::contains(group.tasks(), task, &schema::Task::name);
  };
  if (const std::optional<schema::Job>& found = *job;
      found && !task.empty() && std::ranges::none_of(found->task_groups(), has_it))
    co_return usage(context, std::format("The project {} has no service \"{}\"", *name, printable(flags.words()[0])));

  std::vector<std::string> words{"-job=" + *name, "-task=" + task, "-since=" + flags.text("since")};
  if (flags.on("f") || flags.on("follow")) words.emplace_back("-f");
  if (flags.given("tail")) words.push_back("-n=" + flags.text("tail"));
  const Result<Flags> search = Flags::parse({{"job"}, {"task"}, {"since"}, {"n"}, {"f", kSwitch}}, words);
  if (!search.ok()) co_return misused(context, search.error().message());
  co_return co_await log_search(context, *search);
}

}  // namespace

io::Task<Result<>> show_project(Context& context, const schema::Job& job) {
  STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context, job.id()));
  std::map<std::string, schema::AllocChecksReply> checks;  // by allocation
  for (const schema::AllocListStub& alloc : reply.allocations()) {
    if (alloc.client_status() != "running") continue;

    // A node that does not answer leaves the health of its services open.
    const std::string path = std::format("/v1/client/allocation/{}/checks", alloc.id());
    (void)co_await context.get_into(path, {}, &checks[alloc.id()], "Results");
  }

  std::vector<Row> rows;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const size_t before = rows.size();
      for (const schema::AllocListStub& alloc : reply.allocations()) {
        if (alloc.task_group() != group.name()) continue;

        const auto found = alloc.task_states().find(task.name());
        const schema::TaskState& state =
            found == alloc.task_states().end() ? schema::TaskState::default_instance() : found->second;
        const std::string health = state.state() == "running" ? health_of_service(checks[alloc.id()], task.name()) : "";
        rows.push_back({task.name(), short_id(alloc.id(), false), alloc.node_name(),
                        state_of_service(alloc, state) + health, std::to_string(state.restarts()), ports_of(alloc)});
      }
      if (rows.size() == before) rows.push_back({task.name(), "", "", "not placed", "0", ""});
    }
  }

  std::ranges::sort(rows);
  rows.insert(rows.begin(), {"Service", "Allocation", "Node", "State", "Restarts", "Ports"});
  context.ui().line(table(rows));
  co_return Result<>();
}

void put_compose_verb_first(std::vector<std::string>& words) {
  if (words.empty() || words[0] != "compose") return;

  // Each option that Docker has before the verb takes a value.
  size_t verb = 1;
  while (verb < words.size() && words[verb].starts_with('-')) verb += words[verb].contains('=') ? 1 : 2;
  if (verb >= words.size()) return;

  for (size_t i = 1; i < verb; ++i) {
    if (words[i] == "-f" || words[i].starts_with("-f=")) words[i].replace(0, 2, "-file");
  }
  const auto at = words.begin() + static_cast<ptrdiff_t>(verb);
  std::rotate(words.begin() + 1, at, at + 1);
}

void add_compose_commands(std::vector<Command>& all) {
  const std::vector<Spec> finding{
      {"file", kList, "a Compose file (default: compose.yaml and its override); later ones override"},
      {"p", kText, "the project's name, which is its job's (default: the file's, or the folder's)"},
      {"project-name", kText, "the same as -p"},
      {"project-directory", kText, "where relative paths count from (default: the first file's folder)"},
      {"env-file", kList, "a file with variables (default: .env); may be repeated"},
      {"profile", kList, "also run the services of this profile; may be repeated"}};
  const std::vector<Spec> project = with({{"f", kList, "the same as -file"}}, finding);
  const std::vector<Spec> placing = with({{"instances", kText, "how many copies of a project without volumes"},
                                          {"node-pool", kText, "the pool whose nodes may run it"},
                                          {"every-node", kSwitch, "run it on each node of the pool"}},
                                         project);
  const std::vector<Spec> up = with({{"no-build", kSwitch, "run the images that were pushed last"},
                                     {"build", kSwitch, "kept for Docker's users: images are always built"},
                                     {"d", kSwitch, "kept for Docker's users: output is never attached"},
                                     kUploadOutside,
                                     kDetach,
                                     kVerbose},
                                    placing);
  const std::vector<Spec> logs = with({{"f", kSwitch, "keep printing new lines"},
                                       {"follow", kSwitch, "the same as -f"},
                                       {"since", kText, "from a duration ago, such as 15m, or from an RFC 3339 time"},
                                       {"tail", kText, "how many lines from the end (default 200)"}},
                                      finding);
  const std::vector<Spec> down = with({{"v", kSwitch, "also delete its volumes"},
                                       {"volumes", kSwitch, "the same as -v"},
                                       {"yes", kSwitch, "go on although the job may be another project's"}},
                                      project);
  const std::vector<Spec> convert =
      with({{"variables", kSwitch, "print the job's variables instead, with their secrets"}}, placing);

  add_rows(all, {{"compose", "", "run a Compose project as a job"},
                 {"compose convert", "", "print the project as a job file", convert, compose_convert},
                 {"compose down", "", "stop the project, and delete its variables", down, compose_down},
                 {"compose logs", "[service]", "print the output of its services", logs, compose_logs},
                 {"compose ps", "", "list its services", with({kJson}, project), compose_ps},
                 {"compose up", "", "build, run or update the project, and wait until it is healthy", up, compose_up}});
}

}  // namespace steppe::cli
