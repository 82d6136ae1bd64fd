// `compose exec` and `compose cp`, which find a service's allocation for `alloc exec` and `alloc cp`.
#include <unistd.h>

#include <algorithm>
#include <format>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/core/terminal.h"
#include "agent/model/node_names/named_node.h"

namespace steppe::cli {
namespace {

// Returns the ids of those in which the service runs, the first replica first. -index counts from 1, as in Docker.
io::Task<Result<std::vector<std::string>>> running_replicas(Context& context, const Flags& flags, std::string service) {
  STEPPE_CO_TRY(const int64_t index, flags.count("index", 0));
  STEPPE_CO_TRY(const schema::Job project, co_await deployed_job(context, flags));
  STEPPE_CO_TRY(const schema::AllocListReply reply, co_await project_allocations(context, project.id()));
  const schema::Job job = with_one_offs(project, reply);
  STEPPE_CO_TRY_VOID(tasks_named(job, {service}));

  const std::string task = compose::task_name(service);
  std::vector<const schema::AllocListStub*> replicas;
  for (const schema::AllocListStub& alloc : reply.allocations()) {
    if (flags.given("node") && !model::is_on_named_node(alloc, flags.text("node"))) continue;
    if (alloc.task_group() == compose::group_of_service(job, task)->name()) replicas.push_back(&alloc);
  }
  std::ranges::sort(replicas, {}, [](const schema::AllocListStub* alloc) {
    return std::tuple(alloc->name().size(), alloc->name(), alloc->node_name());
  });

  std::vector<std::string> ids;
  for (size_t i = 0; i < replicas.size(); ++i) {
    const bool runs =
        replicas[i]->client_status() == "running" && state_of_task(*replicas[i], task).state() == "running";
    if (runs && (index == 0 || std::cmp_equal(i + 1, index))) ids.push_back(replicas[i]->id());
  }
  if (!ids.empty()) co_return ids;

  const std::string replica = index == 0 ? "" : std::format("replica {} of ", index);
  const std::string place = flags.given("node") ? " on the node " + printable(flags.text("node")) : "";
  co_return Error(Code::kNotFound,
                  std::format("{}the service {} is not running{}", replica, printable(service), place));
}

// A session takes no folder and no variables, and ends with its connection. The container's own programs add these.
std::vector<std::string> wrapped_command(const Context& context, const Flags& flags) {
  std::vector<std::string> command = command_after_service(flags);
  const auto put_before = [&](std::vector<std::string> words) {
    command.insert(command.begin(), words.begin(), words.end());
  };

  if (const std::vector<std::string> variables = variables_of_flags(context, flags); !variables.empty()) {
    put_before(variables);
    put_before({"env"});
  }
  if (flags.on("d") || flags.on("detach"))
    put_before({"sh", "-c", R"(exec setsid sh -c '"$@" </dev/null >/dev/null 2>&1 &' sh "$@")", "sh"});
  if (const std::string folder = flags.text("w", flags.text("workdir")); !folder.empty())
    put_before({"sh", "-c", R"(cd "$1" && shift && exec "$@")", "sh", folder});
  return command;
}

// As in Docker, a local path with a colon begins with "/" or ".".
bool names_service(std::string_view word) { return word.contains(':') && word.find_first_of("/.:") != 0; }

}  // namespace

std::vector<std::string> command_after_service(const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.size() < 2) return {};
  return {words.begin() + (words[1] == "--" ? 2 : 1), words.end()};
}

std::vector<std::string> variables_of_flags(const Context& context, const Flags& flags) {
  std::vector<std::string> out;
  for (const char* flag : {"e", "env"}) {
    for (const std::string& entry : flags.list(flag)) {
      const auto own = context.environment().find(entry);
      if (entry.contains('=')) out.push_back(entry);
      else if (own != context.environment().end()) out.push_back(entry + "=" + own->second);
    }
  }
  return out;
}

std::vector<std::string> terminal_options(const Flags& flags) {
  const auto is_off = [&](const char* name) { return flags.given(name) && !flags.on(name); };
  const bool reads = !flags.on("d") && !flags.on("detach") && !is_off("i") && !is_off("interactive");
  const bool is_refused = flags.on("T") || flags.on("no-tty") || flags.on("no-TTY") || is_off("t") || is_off("tty");
  const bool has_terminal = reads && !is_refused && is_terminal(STDIN_FILENO) && is_terminal(STDOUT_FILENO);
  return {std::format("-i={}", reads), std::format("-t={}", has_terminal)};
}

io::Task<int> compose_exec(Context& context, const Flags& flags) {
  if (command_after_service(flags).empty()) co_return misused(context, "This command takes a service and a command");
  const Result<std::vector<std::string>> ids = co_await running_replicas(context, flags, flags.words()[0]);
  if (!ids.ok()) co_return fail(context, "finding the service", ids.error());

  std::vector<std::string> options = terminal_options(flags), operands = wrapped_command(context, flags);
  options.push_back("-task=" + compose::task_name(flags.words()[0]));
  if (const std::string user = flags.text("u", flags.text("user")); !user.empty()) options.push_back("-user=" + user);
  operands.insert(operands.begin(), ids->front());
  co_return co_await delegate(context, alloc_exec, std::move(options), std::move(operands));
}

io::Task<int> compose_copy(Context& context, const Flags& flags) {
  const std::vector<std::string>& words = flags.words();
  if (words.size() != 2 || names_service(words[0]) == names_service(words[1]))
    co_return misused(context, "This command takes a source and a destination, one of them as <service>:<path>");

  const size_t remote = names_service(words[0]) ? 0 : 1;
  const std::string service = words[remote].substr(0, words[remote].find(':'));
  const std::string path = words[remote].substr(service.size() + 1);
  const Result<std::vector<std::string>> ids = co_await running_replicas(context, flags, service);
  if (!ids.ok()) co_return fail(context, "finding the service", ids.error());

  // Files go to each replica, and come from the first.
  std::vector<std::string> options{"-task=" + compose::task_name(service)}, operands = words;
  if (flags.given("user")) options.push_back("-user=" + flags.text("user"));
  for (const std::string& id : *ids) {
    operands[remote] = std::format("{}:{}{}", id, path.starts_with('/') ? "" : "/", path);
    const int status = co_await delegate(context, alloc_copy, options, operands);
    if (status != 0 || remote == 0) co_return status;
  }
  co_return 0;
}

}  // namespace steppe::cli
