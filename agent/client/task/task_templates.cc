// The part of TaskRunner that renders a task's templates, and again when variables or files that they read change.
//
//   before an attempt   each template in order; the task waits for variables that do not exist yet
//   while it runs       one query waits for all that they read. A template whose variables changed is rendered; if its
//                       text differs from the file, that is replaced and its change_mode applies. One that lacks a
//                       variable now, or fails, leaves its file as it is. Files are looked at every two seconds
#include <unistd.h>

#include <algorithm>
#include <array>
#include <format>
#include <set>

#include "agent/client/services/service_host.h"
#include "agent/client/task/task_runner.h"
#include "agent/client/templates/template_render.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::client {
namespace {

constexpr Bytes kLargestTemplate = Bytes::mib(4);
constexpr int kMostRenderRounds = 32;  // variables whose names stand in variables
constexpr Duration kScriptLook = std::chrono::milliseconds(50);
constexpr Duration kFileLook = std::chrono::seconds(2);

uint32_t mode_of_template(const schema::Template& entry) {
  return entry.perms().empty() ? 0644 : static_cast<uint32_t>(std::strtoul(entry.perms().c_str(), nullptr, 8)) & 0777;
}

FileOwner owner_of_template(const schema::Template& entry) {
  const auto id = [](int64_t given) {
    return given > 0 && given < FileOwner::kAgents ? static_cast<uint32_t>(given) : FileOwner::kAgents;
  };
  return {id(entry.uid()), id(entry.gid())};
}

TemplateSyntax syntax_of_template(const schema::Template& entry) {
  TemplateSyntax syntax{.missing_is_error = entry.err_missing_key()};
  if (!entry.left_delim().empty()) syntax.left = entry.left_delim();
  if (!entry.right_delim().empty()) syntax.right = entry.right_delim();
  return syntax;
}

// Whether its text may change while the task runs.
bool may_change(const schema::Template& entry) {
  return !entry.once() &&
         (!entry.source_path().empty() || reads_what_changes(entry.embedded_tmpl(), syntax_of_template(entry)));
}

Duration wait_of_template(const schema::Template& entry, const TemplateRules& rules) {
  if (!entry.wait().has_min()) return rules.wait;
  return std::min(std::max(Duration(entry.wait().min()), rules.least_wait), rules.most_wait);
}

size_t hash_of_file(const Result<std::string>& content) {
  return content.ok() ? std::hash<std::string>()(*content) : static_cast<size_t>(content.error().code());
}

// Nobody reads what a script prints, and it must not wait for that.
void discard_output(int fd) {
  std::array<char, 1 << 14> unread;
  for (int i = 0; i < 16 && ::read(fd, unread.data(), unread.size()) > 0;) ++i;
}

}  // namespace

struct TaskRunner::Rendered {
  Result<std::string> text;
  EnvMap env;  // with env = true
  VariableReads reads;
};

// What the templates that changed together ask for.
struct TaskRunner::Changes {
  bool restart = false;
  std::set<std::string> signals;
  std::vector<schema::ChangeScript> scripts;
  Duration splay{};
};

bool TaskRunner::refused_for_good(const Error& error) {
  return error.code() == Code::kInvalid || error.code() == Code::kUnsupported || error.code() == Code::kCorrupt;
}

io::Task<Result<bool>> TaskRunner::put_file(Place target, Secret content, uint32_t mode, FileOwner owner) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  const kernel::Beneath root = owner_.directory().root();
  auto work = [&]() -> Result<bool> {
    STEPPE_TRY(const kernel::Beneath tree, root.sub(target.directory));
    const Result<std::string> before = tree.read(target.path, Bytes{content.reveal().size() + 1});
    if (const size_t slash = target.path.rfind('/'); slash != std::string::npos && slash > 0)
      STEPPE_TRY_VOID(tree.make_directories(target.path.substr(0, slash), 0755));
    const bool same = before.ok() && *before == content.reveal();
    const auto info = tree.stat(target.path);
    if (!same || !info.ok() || info->mode != mode || !owner.owns(*info))
      STEPPE_TRY_VOID(write_owned(tree, target.path, as_bytes(content.reveal()), mode, owner));
    return !same;
  };
  co_return co_await io::run_blocking(context_.loop, std::move(work));
}

std::function<Result<std::string>(const std::string&)> TaskRunner::template_files(const kernel::Beneath& root) const {
  if (!context_.templates.host_files) return task_files(root);
  return [of_task = task_files(root)](const std::string& path) {
    Result<std::string> own = of_task(path);
    const bool of_host = !own.ok() && path.starts_with('/') && io::kind_of_path(path) == io::PathKind::kFile;
    return of_host ? io::read_path(path, kLargestTemplate) : own;
  };
}

// Of what is known now.
io::Task<TaskRunner::Rendered> TaskRunner::render_known(schema::Template entry) {
  const std::shared_ptr<const schema::Node> node = context_.node;  // `env` looks into it
  const std::shared_ptr<const KnownVariables> known = variables_;
  const TaskEnv env = environment();
  const TemplateSyntax syntax = syntax_of_template(entry);
  const Place source = place(entry.source_path());
  const kernel::Beneath root = owner_.directory().root();
  Rendered out{.text = std::string()};
  const VariableScope scope{*known, out.reads, owner_.alloc().namespace_(), context_.region, node->name()};
  const auto files = template_files(root);
  const auto noted_file = [&](const std::string& path) {
    Result<std::string> content = files(path);
    out.reads.files[path] = hash_of_file(content);
    return content;
  };
  const TemplateSources sources{noted_file, context_.loop.wall(), &scope, context_.templates.denied_functions};
  const std::string host_source = context_.templates.host_files ? env.replace(entry.source_path()) : "";
  const bool has_secrets = !tokens_.empty() || !known->by_key.empty();
  std::string text = entry.embedded_tmpl();
  auto work = [&]() -> Result<std::string> {
    if (host_source.starts_with('/')) {
      STEPPE_TRY(text, files(host_source));
    } else if (!source.path.empty()) {
      STEPPE_TRY(const kernel::Beneath from, root.sub(source.directory));
      STEPPE_TRY(text, from.read(source.path, kLargestTemplate));
    }
    STEPPE_TRY(std::string rendered, render_template(text, env, syntax, sources));
    if (entry.envvars()) {
      STEPPE_TRY(out.env, parse_env_file(rendered));
    }
    return rendered;
  };
  out.text = co_await io::run_blocking(context_.loop, std::move(work));
  if (!out.text.ok() && has_secrets)
    out.text = Error(out.text.error().code(), without_secrets(out.text.error().message(), text, *known));
  co_return out;
}

io::Task<Result<>> TaskRunner::await_variables(uint64_t min_index, std::stop_token stop) {
  for (int failures = 0;; ++failures) {
    Result<> done = co_await fetch_variables(min_index, stop);
    if (done.ok() || refused_for_good(done.error())) co_return done;
    const bool again = co_await pause_for_servers(failures, done.error(), stop);
    if (!again) co_return done;
  }
}

// Until all that it reads is known; that may be known to be missing.
io::Task<TaskRunner::Rendered> TaskRunner::render(size_t position, schema::Template entry, std::stop_token stop) {
  for (int round = 0; round < kMostRenderRounds; ++round) {
    Rendered out = co_await render_known(entry);
    if (stop.stop_requested()) co_return Rendered{.text = Error(Code::kCancelled, "the task needs it no more")};
    reads_[position] = out.reads;
    if (!out.reads.unknown()) co_return out;
    const Result<> fetched = co_await await_variables(0, stop);
    if (!fetched.ok()) co_return Rendered{.text = fetched.error()};
  }
  co_return Rendered{.text = Error(Code::kInvalid, "it names other variables each time that it is rendered")};
}

io::Task<TaskRunner::HookResult> TaskRunner::render_templates() {
  const std::stop_token stop = prepare_stop_.get_token();
  const std::vector<schema::Template> templates(task_->templates().begin(), task_->templates().end());
  template_env_.clear();
  reads_.resize(templates.size());
  // While no server answers, a task that ran before restarts on what it knew.
  if (!variables_->by_key.empty()) (void)co_await fetch_variables(0, stop);
  for (size_t i = 0; i < templates.size(); ++i) {
    Rendered out = co_await render(i, templates[i], stop);
    std::vector<std::string> told;
    while (!out.reads.missing.empty()) {
      if (std::exchange(told, out.reads.missing) != out.reads.missing)
        record(event::with_message(event::kTemplate, "Missing: " + join(told, ", ")));
      const Result<> changed = co_await await_variables(variables_->index, stop);
      if (changed.ok()) out = co_await render(i, templates[i], stop);
      else out = Rendered{.text = changed.error()};
    }
    Result<bool> done = out.text.ok() ? Result<bool>(true) : Result<bool>(out.text.error());
    if (done.ok())
      done = co_await put_file(place(templates[i].dest_path()), Secret(*out.text), mode_of_template(templates[i]),
                               owner_of_template(templates[i]));
    if (!done.ok()) {
      const Code code = done.error().code();
      const bool may_improve = code == Code::kUnavailable || code == Code::kIo || code == Code::kExhausted ||
                               code == Code::kTimeout || code == Code::kCancelled || !reads_[i].versions.empty();
      const std::string why = std::format("template {}: {}", templates[i].dest_path(), done.error().message());
      co_return HookFailure{event::with_message(event::kHookFailed, why), may_improve};
    }
    for (auto& [key, value] : out.env) template_env_[key] = std::move(value);
  }
  co_return std::nullopt;
}

// What the agent before had rendered into the environment stands in the files.
io::Task<void> TaskRunner::recall_template_env(std::vector<schema::Template> templates, std::stop_token stop) {
  for (const schema::Template& entry : templates) {
    if (!entry.envvars()) continue;
    const Place target = place(entry.dest_path());
    const kernel::Beneath root = owner_.directory().root();
    auto work = [&]() -> Result<EnvMap> {
      STEPPE_TRY(const kernel::Beneath tree, root.sub(target.directory));
      STEPPE_TRY(const std::string text, tree.read(target.path, kLargestTemplate));
      return parse_env_file(text);
    };
    Result<EnvMap> env = co_await io::run_blocking(context_.loop, std::move(work));
    if (!env.ok() || stop.stop_requested()) continue;
    for (auto& [key, value] : *env) template_env_[key] = std::move(value);
  }
}

io::Task<void> TaskRunner::render_anew(size_t position, schema::Template entry, Changes* changes,
                                       std::stop_token stop) {
  Rendered out = co_await render(position, entry, stop);
  if (stop.stop_requested() || !reads_[position].any()) co_return;
  if (!out.reads.missing.empty()) {
    record(event::with_message(event::kTemplate, "Missing: " + join(out.reads.missing, ", ")));
    co_return;
  }
  Result<bool> changed = out.text.ok() ? Result<bool>(true) : Result<bool>(out.text.error());
  if (changed.ok())
    changed = co_await put_file(place(entry.dest_path()), Secret(*out.text), mode_of_template(entry),
                                owner_of_template(entry));
  if (stop.stop_requested()) co_return;
  if (!changed.ok()) {
    record(event::with_message(event::kTemplate, std::format("template {} stays as it was: {}", entry.dest_path(),
                                                             changed.error().message())));
  }
  if (!changed.ok() || !*changed) co_return;
  for (auto& [key, value] : out.env) template_env_[key] = std::move(value);
  if (entry.change_mode() == "noop") co_return;
  changes->splay = std::max(changes->splay, Duration(entry.splay()));
  if (entry.change_mode() == "signal") changes->signals.insert(entry.change_signal());
  else if (entry.change_mode() == "script") changes->scripts.push_back(entry.change_script());
  else changes->restart = true;
}

io::Task<void> TaskRunner::signal_change(std::string name, std::string why) {
  const Result<int> number = signal_number(name);
  Result<> done = number.ok() ? Result<>() : Result<>(number.error());
  if (done.ok()) done = co_await signal(*number, name, std::move(why));
  if (!done.ok()) logger_.warn("the task is not told of a change", {{"signal", name}, {"error", done.error()}});
}

io::Task<Result<>> TaskRunner::run_script(schema::ChangeScript script, std::stop_token stop) {
  const TaskEnv env = environment();
  drivers::ExecRequest request;
  request.argv.push_back(env.replace(script.command()));
  for (const std::string& argument : script.args()) request.argv.push_back(env.replace(argument));
  const Duration limit = script.timeout() > 0 ? Duration(script.timeout()) : std::chrono::seconds(5);
  STEPPE_CO_TRY(const std::unique_ptr<drivers::ExecSession> session, co_await exec(std::move(request)));
  session->close_stdin();
  const MonoTime began = context_.loop.now();
  while (true) {
    const Result<> ended = co_await io::wait_ready(context_.loop, session->wait_fd(), io::Readiness::kReadable,
                                                   io::Deadline::in(context_.loop, kScriptLook, stop));
    if (ended.ok()) break;
    if (ended.error().code() != Code::kTimeout) co_return ended;
    if (context_.loop.now() - began > limit)
      co_return Error(Code::kTimeout, "it ran longer than " + format_duration(limit));
    discard_output(session->stdout_fd());
    discard_output(session->stderr_fd());
  }
  STEPPE_CO_TRY(const drivers::ExitResult exit, session->reap());
  if (!exit.success()) co_return Error(Code::kInvalid, std::format("it exited with code {}", exit.code));
  co_return Result<>();
}

io::Task<void> TaskRunner::act_on(Changes changes, std::stop_token stop) {
  if (changes.splay > Duration::zero()) {
    const auto pause = Duration(static_cast<int64_t>(context_.rng.below(static_cast<uint64_t>(changes.splay.count()))));
    (void)co_await io::sleep_for(context_.loop, pause, stop);
  }
  if (stop.stop_requested()) co_return;
  if (changes.restart) co_return restart("Template with change_mode restart re-rendered");
  for (const std::string& name : changes.signals) co_await signal_change(name, "Template re-rendered");
  for (const schema::ChangeScript& script : changes.scripts) {
    const Result<> done = co_await run_script(script, stop);
    if (stop.stop_requested()) co_return;
    if (done.ok()) {
      record(event::with_message(event::kHookMessage, "Template successfully ran script " + script.command()));
      continue;
    }
    TaskEvent failed = event::with_message(event::kHookFailed, std::format("Template failed to run script {}: {}",
                                                                           script.command(), done.error().message()));
    if (script.fail_on_error())
      kill(std::move(failed), TaskMachine::KillMode::kOrderly, TaskMachine::KillMeaning::kFail);
    else record(std::move(failed));
  }
}

// Stops `waiting` once a file that a template has read is different.
io::Task<void> TaskRunner::await_changed_file(io::Scope& waiting) {
  const kernel::Beneath root = owner_.directory().root();
  const auto files = template_files(root);
  while ((co_await io::sleep_for(context_.loop, kFileLook, waiting.token())).ok()) {
    for (size_t i = 0; i < reads_.size(); ++i) {
      if (reads_[i].files.empty()) continue;
      auto differs = [&files, before = reads_[i].files] {
        return std::ranges::any_of(before,
                                   [&](const auto& file) { return hash_of_file(files(file.first)) != file.second; });
      };
      const bool changed = co_await io::run_blocking(context_.loop, std::move(differs));
      if (waiting.token().stop_requested()) co_return;
      reads_[i].files_changed = changed;
    }
    if (std::ranges::any_of(reads_, &VariableReads::files_changed)) waiting.request_stop();
  }
}

// Until a variable or a file may have changed. An error is that of the servers.
io::Task<Result<>> TaskRunner::await_change(std::stop_token stop) {
  io::Scope waiting(context_.loop);
  const std::stop_callback relay(stop, [&waiting] { waiting.request_stop(); });
  if (std::ranges::any_of(reads_, [](const VariableReads& reads) { return !reads.files.empty(); }))
    waiting.spawn(await_changed_file(waiting));
  Result<> fetched;
  if (std::ranges::any_of(reads_, [](const VariableReads& reads) { return !reads.versions.empty(); })) {
    const bool all_known = std::ranges::none_of(reads_, &VariableReads::unknown);
    fetched = co_await fetch_variables(all_known ? variables_->index : 0, waiting.token());
    if (waiting.token().stop_requested()) fetched = {};
    waiting.request_stop();
  }
  co_await waiting.join();
  co_return fetched;
}

io::Task<void> TaskRunner::follow_templates(Found found, std::stop_token stop) {
  const std::vector<schema::Template> templates(task_->templates().begin(), task_->templates().end());
  reads_.resize(templates.size());
  Changes changes;
  Duration quiet{};
  for (size_t i = 0; i < templates.size(); ++i) {
    const schema::Template& entry = templates[i];
    if (entry.once()) reads_[i] = {};
    if (may_change(entry)) quiet = std::max(quiet, wait_of_template(entry, context_.templates));
    const bool first = found == Found::kStarted && machine_.snapshot().restarts == 0;
    if (first && entry.change_mode() == "script" && entry.change_script().run_on_first_render())
      changes.scripts.push_back(entry.change_script());
  }
  bool recalling = found == Found::kRunning && std::ranges::any_of(templates, may_change);
  if (recalling) co_await recall_template_env(templates, stop);
  if (recalling) co_await sign_recalled(stop);
  if (recalling && context_.services != nullptr && context_.services->takes_identities())
    (void)co_await need_own_identity(stop);
  // Without the values of its `secret` blocks a template would render differently, and restart the task.
  if (recalling && co_await read_secrets(stop)) co_return;
  const auto outdated = [this](const VariableReads& reads) { return reads.outdated_by(*variables_); };
  for (int failures = 0; !stop.stop_requested();) {
    for (size_t i = 0; i < templates.size() && !stop.stop_requested(); ++i) {
      if (recalling ? may_change(templates[i]) : outdated(reads_[i]))
        co_await render_anew(i, templates[i], &changes, stop);
    }
    recalling = false;
    co_await act_on(std::exchange(changes, {}), stop);
    if (stop.stop_requested() || std::ranges::none_of(reads_, &VariableReads::any)) co_return;
    if (std::ranges::any_of(reads_, outdated)) continue;
    const Result<> fetched = co_await await_change(stop);
    if (fetched.ok()) failures = 0;
    else (void)co_await pause_for_servers(failures++, fetched.error(), stop);
    // wait.min: changes that follow each other are one.
    if (quiet <= Duration::zero() || stop.stop_requested() || std::ranges::none_of(reads_, outdated)) continue;
    const Result<> slept = co_await io::sleep_for(context_.loop, quiet, stop);
    if (slept.ok() && !variables_->by_key.empty()) (void)co_await fetch_variables(0, stop);
  }
}

void TaskRunner::follow(Found found) {
  if (detached_) return;
  follow_stop_ = std::stop_source();
  if (found == Found::kRunning) recall_identities();
  if (found == Found::kRunning) recall_vault_token();
  if (task_->has_csi_plugin_config() && context_.volumes != nullptr)
    scope_.spawn(supervise_plugin(follow_stop_.get_token()));
  if (is_sidecar()) follow_sidecar(found, follow_stop_.get_token());
  if (!task_->templates().empty()) scope_.spawn(follow_templates(found, follow_stop_.get_token()));
  if (!task_->identities().empty()) scope_.spawn(renew_identities(follow_stop_.get_token()));
}

}  // namespace steppe::client
