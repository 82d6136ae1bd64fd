#include "agent/client/task_hooks/template_changes.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <format>

#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kScriptLook = std::chrono::milliseconds(50), kUsualScriptLimit = std::chrono::seconds(5);

// Nobody reads what a script prints, and it must not wait for that.
void discard_output(int fd) {
  std::array<char, 1 << 14> unread;
  for (int reads = 0; reads < 16; ++reads) {
    if (::read(fd, unread.data(), unread.size()) <= 0) return;
  }
}

io::Task<Result<>> run_script(const TaskHookContext& context, const schema::ChangeScript& script,
                              std::stop_token stop) {
  const TaskEnv env = context.task.input().env();
  drivers::ExecRequest request{.argv = {env.replace(script.command())}};
  for (const std::string& argument : script.args()) request.argv.push_back(env.replace(argument));
  STEPPE_CO_TRY(const std::unique_ptr<drivers::ExecSession> session, co_await context.task.exec(std::move(request)));
  session->close_stdin();

  const Duration limit = script.timeout() > 0 ? Duration(script.timeout()) : kUsualScriptLimit;
  const MonoTime began = context.loop.now();
  while (true) {
    const io::Deadline look = io::Deadline::in(context.loop, kScriptLook, stop);
    const Result<> ended = co_await io::wait_ready(context.loop, session->wait_fd(), io::Readiness::kReadable, look);
    if (ended.ok()) break;
    if (ended.error().code() != Code::kTimeout) co_return ended;
    if (context.loop.now() - began > limit)
      co_return Error(Code::kTimeout, "it ran longer than " + format_duration(limit));

    discard_output(session->stdout_fd());
    discard_output(session->stderr_fd());
  }

  STEPPE_CO_TRY(const drivers::ExitResult exit, session->reap());
  if (!exit.success()) co_return Error(Code::kInvalid, std::format("it exited with code {}", exit.code));
  co_return Result<>();
}

void report_script(TaskActions& task, const schema::ChangeScript& script, const Result<>& done) {
  if (done.ok())
    return task.emit_event(
        event::with_message(event::kHookMessage, "Template successfully ran script " + script.command()));

  TaskEvent failed = event::with_message(event::kHookFailed, std::format("Template failed to run script {}: {}",
                                                                         script.command(), done.error().message()));
  if (script.fail_on_error()) task.fail(std::move(failed), TaskMachine::KillMode::kOrderly);
  else task.emit_event(std::move(failed));
}

}  // namespace

void TemplateChanges::add(const schema::Template& changed) {
  if (changed.change_mode() == "noop") return;

  splay = std::max(splay, Duration(changed.splay()));
  if (changed.change_mode() == "signal") signals.insert(changed.change_signal());
  else if (changed.change_mode() == "script") scripts.push_back(changed.change_script());
  else restart = true;
}

bool lists_own_service(const TaskInput& input, const std::set<Dependency>& dependencies) {
  const TaskEnv env = input.env();
  const auto is_own = [&](const std::string& name) {
    return std::ranges::any_of(input.task->services(), [&](const schema::Service& service) {
      return name.empty() || equals_ignoring_case(env.replace(service.name()), name);
    });
  };

  return std::ranges::any_of(dependencies, [&](const Dependency& dependency) {
    if (const auto* query = std::get_if<NomadServiceQuery>(&dependency)) return is_own(query->name);
    const auto* query = std::get_if<CatalogQuery>(&dependency);
    if (query == nullptr) return false;
    if (query->subject == CatalogQuery::Subject::kService) return is_own(query->name);
    const bool of_all =
        query->subject == CatalogQuery::Subject::kServices || query->subject == CatalogQuery::Subject::kNode;
    return of_all && is_own("");
  });
}

io::Task<void> carry_out_changes(TaskHookContext context, TemplateChanges changes, DeferredRestart& restarts,
                                 std::stop_token stop) {
  if (changes.splay > Duration::zero()) {
    const auto pause = Duration(static_cast<int64_t>(context.rng.below(static_cast<uint64_t>(changes.splay.count()))));
    (void)co_await io::sleep_for(context.loop, pause, stop);
  }
  if (stop.stop_requested()) co_return;

  const auto restart = [&task = context.task, stays_listed = changes.lists_own_service] {
    const std::string why = "Template with change_mode restart re-rendered";
    return stays_listed ? task.restart_listed(why) : task.restart(why);
  };
  if (changes.restart) co_return changes.renews_credentials ? restart() : restarts.ask(context, restart, stop);

  for (const std::string& name : changes.signals) co_await context.task.signal(name, "Template re-rendered");
  for (const schema::ChangeScript& script : changes.scripts) {
    const Result<> done = co_await run_script(context, script, stop);
    if (stop.stop_requested()) co_return;
    report_script(context.task, script, done);
  }
}

}  // namespace steppe::client
