#include "agent/client/task_hooks/template_hook.h"

#include <algorithm>
#include <cstdlib>
#include <format>

#include "agent/client/task_hooks/template_changes.h"
#include "agent/client/task_hooks/template_job.h"
#include "agent/client/templates/template_lookups.h"
#include "init/base/text.h"
#include "init/io/hang_guard.h"

namespace steppe::client {
namespace {

constexpr int kMaxRenderRounds = 32;  // variables whose names stand in variables
constexpr Duration kFileLook = std::chrono::seconds(2), kRenderLimit = std::chrono::minutes(1);

FileAccess access_of(const schema::Template& entry) {
  const auto id = [](int64_t given) {
    return given > 0 && given < FileOwner::kAgents ? static_cast<uint32_t>(given) : FileOwner::kAgents;
  };
  FileAccess access{.owner = {id(entry.uid()), id(entry.gid())}};
  if (!entry.perms().empty())
    access.mode = static_cast<uint32_t>(std::strtoul(entry.perms().c_str(), nullptr, 8)) & 0777;
  return access;
}

// Whether its text may change while the task runs.
bool may_change(const schema::Template& entry) {
  return !entry.once() && (!entry.source_path().empty() || reads_what_changes(entry.embedded_tmpl(), syntax_of(entry)));
}

// wait.min: changes that follow each other within it are one.
Duration quiet_time(const schema::Task& task, const TemplateRules& rules) {
  Duration longest{};
  for (const schema::Template& entry : task.templates()) {
    if (!may_change(entry)) continue;
    const Duration own = std::min(std::max(Duration(entry.wait().min()), rules.least_wait), rules.most_wait);
    longest = std::max(longest, entry.wait().has_min() ? own : rules.wait);
  }
  return longest;
}

TemplateChanges scripts_of_first_render(const schema::Task& task) {
  TemplateChanges changes;
  for (const schema::Template& entry : task.templates()) {
    if (entry.change_mode() == "script" && entry.change_script().run_on_first_render())
      changes.scripts.push_back(entry.change_script());
  }
  return changes;
}

TaskEvent missing_event(const VariableReads& reads) {
  return event::with_cause(event::with_message(event::kTemplate, "Missing: " + join(reads.missing, ", ")), reads.cause);
}

TaskEvent missing_item_event(const VariableReads& reads) {
  return event::with_cause(event::with_message(event::kMissingItem, reads.missing_item), reads.item_cause);
}

bool reads_secrets(const VariableReads& reads) {
  return !reads.files.empty() || std::ranges::any_of(reads.versions, [](const auto& read) {
    return !std::holds_alternative<CatalogQuery>(read.first) && !std::holds_alternative<NomadServiceQuery>(read.first);
  });
}

class TemplateHook final : public TaskHook {
 public:
  TemplateHook(const TaskHookContext& context, const TaskInput& input, std::shared_ptr<TaskSources> sources,
               const TemplateRules& rules)
      : context_(context), sources_(std::move(sources)), rules_(rules), reads_(input.task->templates().size()) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    env_.clear();
    recovered_ = false;
    unverified_.clear();
    // While no server answers, a task that ran before restarts on what it knew.
    if (reads_outside()) (void)co_await sources_->fetch(Wait::kNo, stop);

    for (size_t i = 0; i < reads_.size(); ++i) {
      const schema::Template& entry = entry_at(input, i);
      const Result<> done = co_await render_first(i, entry, stop);
      if (done.ok()) continue;

      // What it has read may be what is wrong, and that may change.
      const Code code = reads_[i].versions.empty() ? done.error().code() : Code::kUnavailable;
      co_return Error(code, std::format("template {}: {}", entry.dest_path(), done.error().message()));
    }
    co_return HookOutput{.env = {.variables = env_}};
  }

  // What the agent before had rendered into the environment is in the files.
  io::Task<HookEnv> recover(const TaskInput& input) override {
    recovered_ = true;
    for (size_t i = 0; i < reads_.size(); ++i) unverified_.insert(i);

    for (const schema::Template& entry : input.task->templates()) {
      if (!entry.envvars()) continue;

      const Result<std::string> text = co_await context_.files.read(input.locate(entry.dest_path()), kLargestTemplate);
      const Result<EnvMap> env = text.ok() ? parse_env_file(*text) : text.error();
      if (env.ok()) add_env(*env);
      else context_.logger.warn("a template's variables are not taken over", {{"error", env.error()}});
    }

    secret_env_ = env_;  // It is not known yet what they were made from.
    co_return HookEnv{.variables = env_};
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    for (size_t i = 0; i < reads_.size(); ++i) {
      if (entry_at(input, i).once()) reads_[i] = {};
    }
    if (recovered_) co_await catch_up(input, stop);
    else if (input.restarts == 0)
      co_await carry_out_changes(context_, scripts_of_first_render(*input.task), restarts_, stop);

    const Duration quiet = quiet_time(*input.task, rules_);
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (!stop.stop_requested() && std::ranges::any_of(reads_, &VariableReads::any)) {
      if (any_outdated()) {
        co_await render_outdated(input, stop);
        continue;
      }

      const Result<> fetched = co_await await_change(input, stop);
      if (fetched.ok()) backoff.reset();
      else (void)co_await pause_for_servers(context_, backoff, fetched.error(), stop);

      if (quiet <= Duration::zero() || !any_outdated()) continue;
      const Result<> slept = co_await io::sleep_for(context_.loop, quiet, stop);
      if (slept.ok() && reads_outside()) (void)co_await sources_->fetch(Wait::kNo, stop);
    }
  }

  void release() override {
    std::ranges::fill(reads_, VariableReads());
    sources_->want(TaskSources::Reader::kTemplates, {});
  }

  void add_secrets_to(SecretValues& values) const override {
    for (const auto& [source, known] : sources_->known()->by_key) {
      for (const std::string& text : secret_texts_of(source, known)) values.add(text);
    }
    for (const auto& [name, value] : secret_env_) values.add(value);
  }

 private:
  using Wait = TaskSources::Wait;

  static const schema::Template& entry_at(const TaskInput& input, size_t position) {
    return input.task->templates(static_cast<int>(position));
  }
  bool reads_outside() const {
    return std::ranges::any_of(reads_, [](const VariableReads& reads) { return !reads.versions.empty(); });
  }
  bool is_outdated(const VariableReads& reads) const {
    return reads.outdated_by(*sources_->known()) || std::ranges::any_of(reads.node_meta, [this](const auto& read) {
             return meta_value(*context_.task.input().node, read.first) != read.second;
           });
  }
  bool any_outdated() const {
    return std::ranges::any_of(reads_, [this](const auto& reads) { return is_outdated(reads); });
  }

  void add_env(const EnvMap& env) {
    for (const auto& [key, value] : env) env_[key] = value;
  }

  void note_reads(size_t position, VariableReads reads) {
    reads_[position] = std::move(reads);

    std::set<Dependency> wanted;
    for (const VariableReads& of_template : reads_) {
      for (const auto& [dependency, version] : of_template.versions) wanted.insert(dependency);
    }
    sources_->want(TaskSources::Reader::kTemplates, std::move(wanted));
  }

  // Until all that it reads is known; that may be known to be missing.
  io::Task<Result<Rendered>> render(size_t position, const schema::Template& entry, std::stop_token stop) {
    for (int round = 0; round < kMaxRenderRounds; ++round) {
      TaskInput input = context_.task.input();
      TemplateFiles files(input, rules_);
      const std::shared_ptr<const KnownVariables> known = sources_->known();
      TemplateJob job{entry, std::move(input), rules_, std::move(files), known, context_.loop.wall()};
      auto work = [job = std::move(job)] { return Result<Rendered>(job.run()); };
      Result<Rendered> out =
          co_await reading_.run(std::move(work), io::Deadline::in(context_.loop, kRenderLimit, stop));
      if (stop.stop_requested()) co_return Error(Code::kCancelled, "cancelled: the task has stopped");
      if (!out.ok()) co_return Error(Code::kTimeout, "a file that it reads does not answer");

      out->reads.recalled = std::ranges::any_of(known->by_key, [&](const auto& value) {
        return value.second.recalled && out->reads.versions.contains(value.first);
      });
      note_reads(position, out->reads);
      if (!out->reads.unknown()) co_return out;
      STEPPE_CO_TRY_VOID(co_await sources_->fetch_patiently(Wait::kNo, stop));
    }
    co_return Error(Code::kInvalid, "it names other variables each time that it is rendered");
  }

  // True: the file has changed.
  io::Task<Result<bool>> write(const schema::Template& entry, const Rendered& rendered, std::stop_token stop) {
    if (!rendered.text.ok()) co_return rendered.text.error();

    TaskFile file = context_.task.input().locate(entry.dest_path());
    STEPPE_CO_TRY(const bool changed,
                  co_await context_.files.write(std::move(file), Secret(*rendered.text), access_of(entry)));
    if (stop.stop_requested()) co_return Error(Code::kCancelled, "cancelled: the task has stopped");

    add_env(rendered.env);
    if (reads_secrets(rendered.reads) || !context_.task.input().task->secrets().empty()) {
      for (const auto& [name, value] : rendered.env) secret_env_[name] = value;
    }
    context_.task.update_env(*this, {.variables = env_});  // the templates after it may read it
    co_return changed;
  }

  io::Task<Result<>> render_first(size_t position, const schema::Template& entry, std::stop_token stop) {
    std::vector<std::string> reported;
    while (true) {
      STEPPE_CO_TRY(const Rendered out, co_await render(position, entry, stop));
      if (out.reads.missing.empty()) {
        if (!out.reads.missing_item.empty()) context_.task.emit_event(missing_item_event(out.reads));
        STEPPE_CO_TRY_VOID(co_await write(entry, out, stop));
        co_return Result<>();
      }

      if (out.reads.missing != reported) context_.task.emit_event(missing_event(out.reads));
      reported = out.reads.missing;
      STEPPE_CO_TRY_VOID(co_await sources_->fetch_patiently(Wait::kChange, stop));
    }
  }

  // What the agent before this one kept may be older than the file that it rendered. It counts once it gives that file.
  io::Task<bool> may_be_stale(size_t position, const schema::Template& entry, const Rendered& rendered) {
    if (!unverified_.contains(position) || !rendered.reads.recalled) co_return false;

    const TaskFile file = context_.task.input().locate(entry.dest_path());
    const Result<std::string> text = co_await context_.files.read(file, kLargestTemplate);
    if (text.ok() && rendered.text.ok() && *text == *rendered.text) unverified_.erase(position);
    co_return true;
  }

  io::Task<void> render_again(size_t position, const schema::Template& entry, TemplateChanges& changes,
                              std::stop_token stop) {
    const Result<Rendered> out = co_await render(position, entry, stop);
    if (stop.stop_requested() || !reads_[position].any()) co_return;
    if (out.ok()) {
      const bool stale = co_await may_be_stale(position, entry, *out);
      if (stale) co_return;
    }
    if (out.ok() && !out->reads.missing.empty() && out->reads.cause.kind != TaskCause::Kind::kDenied)
      co_return context_.task.emit_event(missing_event(out->reads));

    Result<bool> changed = out.ok() ? Result<bool>(false) : out.error();
    if (changed.ok()) changed = co_await write(entry, *out, stop);
    if (stop.stop_requested()) co_return;

    if (!changed.ok()) {
      const std::string text =
          std::format("template {} stays as it was: {}", entry.dest_path(), changed.error().message());
      context_.task.emit_event(event::with_message(event::kTemplate, text));
    } else if (*changed) {
      changes.add(entry);
      const auto is_from_vault = [](const auto& read) { return std::holds_alternative<VaultRequest>(read.first); };
      if (entry.change_mode() == "restart" && std::ranges::any_of(reads_[position].versions, is_from_vault))
        changes.renews_credentials = true;
    } else if (out->reads.item_cause.kind != TaskCause::Kind::kNone) {
      context_.task.emit_event(missing_item_event(out->reads));
    }
  }

  // After an agent's restart: what has changed meanwhile counts as any change does.
  io::Task<void> catch_up(const TaskInput& input, std::stop_token stop) {
    const Result<> complete = co_await context_.task.await_complete_env(stop);
    if (!complete.ok()) co_return;

    TemplateChanges changes;
    changes.restart = co_await DeferredRestart::was_waiting(context_);
    for (size_t i = 0; i < reads_.size(); ++i) {
      if (may_change(entry_at(input, i))) co_await render_again(i, entry_at(input, i), changes, stop);
    }
    changes.lists_own_service = lists_own_service(input, sources_->wanted(TaskSources::Reader::kTemplates));
    co_await carry_out_changes(context_, std::move(changes), restarts_, stop);
  }

  io::Task<void> render_outdated(const TaskInput& input, std::stop_token stop) {
    TemplateChanges changes;
    for (size_t i = 0; i < reads_.size(); ++i) {
      if (is_outdated(reads_[i])) co_await render_again(i, entry_at(input, i), changes, stop);
    }
    changes.lists_own_service = lists_own_service(input, sources_->wanted(TaskSources::Reader::kTemplates));
    co_await carry_out_changes(context_, std::move(changes), restarts_, stop);
  }

  // Stops `waiting` once a file or node meta that a template has read is different.
  io::Task<void> await_changed_file(TemplateFiles files, io::Scope& waiting) {
    const std::stop_token stop = waiting.token();
    while ((co_await io::sleep_for(context_.loop, kFileLook, stop)).ok()) {
      for (VariableReads& reads : reads_) {
        if (reads.files.empty()) continue;

        auto look = [files, hashes = reads.files] { return Result<bool>(files.differ(hashes)); };
        const Result<bool> differ =
            co_await reading_.run(std::move(look), io::Deadline::in(context_.loop, kRenderLimit, stop));
        if (stop.stop_requested()) co_return;
        reads.files_changed = differ.ok() && *differ;
      }
      if (any_outdated()) waiting.request_stop();
    }
  }

  // Until a variable or a file may have changed. An error is that of the servers.
  io::Task<Result<>> await_change(const TaskInput& input, std::stop_token stop) {
    io::Scope waiting(context_.loop);
    const std::stop_callback relay(stop, [&waiting] { waiting.request_stop(); });
    if (std::ranges::any_of(
            reads_, [](const VariableReads& reads) { return !reads.files.empty() || !reads.node_meta.empty(); }))
      waiting.spawn(await_changed_file(TemplateFiles(input, rules_), waiting));

    Result<> fetched;
    if (reads_outside()) {
      const Wait wait = std::ranges::any_of(reads_, &VariableReads::unknown) ? Wait::kNo : Wait::kChange;
      fetched = co_await sources_->fetch(wait, waiting.token());
      if (waiting.token().stop_requested()) fetched = {};
      waiting.request_stop();
    }
    co_await waiting.join();
    co_return fetched;
  }

  const TaskHookContext context_;
  const std::shared_ptr<TaskSources> sources_;
  const TemplateRules& rules_;
  io::HangGuard reading_{context_.loop};
  std::vector<VariableReads> reads_;  // of each template; a change of the templates replaces the allocation
  std::set<size_t> unverified_;  // templates whose files are those of the agent before
  EnvMap env_;
  EnvMap secret_env_;  // the part of it that may have been made from secrets
  bool recovered_ = false;
  DeferredRestart restarts_;
};

}  // namespace

std::unique_ptr<TaskHook> make_template_hook(const TaskHookContext& context, const TaskInput& input,
                                             std::shared_ptr<TaskSources> sources, const TemplateRules& rules) {
  if (input.task->templates().empty()) return nullptr;
  return std::make_unique<TemplateHook>(context, input, std::move(sources), rules);
}

}  // namespace steppe::client
