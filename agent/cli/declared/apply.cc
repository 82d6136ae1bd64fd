#include "agent/cli/declared/apply.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_base/servers.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli::declared {
namespace {

constexpr Duration kHealthInterval = std::chrono::milliseconds(500), kPatience = std::chrono::seconds(2);
constexpr Duration kLongestOutage = std::chrono::minutes(1);

// Returns the object, or none.
io::Task<Result<Objects>> read_again(Session& session, const Step& step) {
  if (step.kind->find != nullptr) co_return co_await step.kind->find(session, step.key);

  STEPPE_CO_TRY(Objects all, co_await step.kind->list(session));
  std::erase_if(all, [&](const Object& one) { return one.space != step.key.space || one.name != step.key.name; });
  co_return all;
}

// Adds news for the record, which the next flush() sends.
void note(Session& session, const Key& key, const char* action, uint64_t index = 0) {
  // A folder without a name prunes nothing, and so records only the versions of its jobs.
  if (session.options.folder().empty() && !is_job(key)) return;

  const auto declared = session.sent.find(key);
  schema::FolderObject& object = session.unsent.emplace_back();
  if (declared != session.sent.end()) object = declared->second;
  *object.mutable_key() = key_on_wire(key);
  object.set_action(action);
  object.set_index(index);
}

io::Task<Result<>> flush(Session& session) { return tell_servers(session, std::exchange(session.unsent, {})); }

void note_unchanged(Session& session, const Declarations& folder, const Step& step) {
  const Change& change = step.change;
  if (change.live == nullptr || !change.failure.empty() || !change.kept_because.empty()) return;
  if (change.wanted == nullptr) return note(session, step.key, "prune");

  const schema::FolderVerdict& verdict = session.verdicts.at(step.key);
  const auto holding = folder.record.find(step.key);
  const uint64_t index = is_job(step.key) ? change.live->index : change.live->create_index;
  const bool is_remade = !is_job(step.key) && holding != folder.record.end() && holding->second.created_at() != index;
  if (verdict.may_record() && (!verdict.is_recorded() || is_remade)) note(session, step.key, "keep", index);
}

io::Task<Result<>> write_object(Session& session, const Step& step) {
  const bool creates = step.change.action == Action::kCreate;
  if (creates) note(session, step.key, "create");
  STEPPE_CO_TRY_VOID(co_await flush(session));

  const Result<> written = co_await step.kind->apply(session, step.change);
  const Result<Objects> after = co_await read_again(session, step);
  if (!after.ok()) co_return written;

  if (written.ok() && !after->empty()) note(session, step.key, "keep", after->front().create_index);
  if (!written.ok() && creates && (after->empty() || written.error().code() == Code::kExists))
    note(session, step.key, "forget");
  co_return written;
}

io::Task<Result<>> remove_object(Session& session, const Step& step) {
  STEPPE_CO_TRY_VOID(co_await step.kind->remove(session, step.change));

  // A stopped job stays the folder's until it is collected, since its file may come back.
  note(session, step.key, is_job(step.key) ? "prune" : "forget");
  co_return Result<>();
}

io::Task<Result<>> apply_step(Session& session, const Step& step) {
  const Change& change = step.change;
  if (is_job(step.key) && change.wanted != nullptr) co_return co_await step.kind->apply(session, change);

  STEPPE_CO_TRY(const Objects found, co_await read_again(session, step));
  const Object* now = found.empty() ? nullptr : &found.front();
  if (state_of(now) != state_of(change.live)) {
    // An earlier step may have done it. Equal fields say nothing of secrets.
    const bool is_done = change.wanted == nullptr
                             ? now == nullptr
                             : now != nullptr && now->fields == change.wanted->fields && change.wanted->secrets.empty();
    if (!is_done) co_return Error(Code::kExists, "it was changed in the cluster since the plan");

    note(session, step.key, now == nullptr ? "forget" : "keep", now == nullptr ? 0 : now->create_index);
    co_return Result<>();
  }

  if (change.action == Action::kRemove) STEPPE_CO_TRY_VOID(co_await remove_object(session, step));
  else STEPPE_CO_TRY_VOID(co_await write_object(session, step));

  const char* verb = change.wanted == nullptr ? "Removed" : change.action == Action::kCreate ? "Created" : "Changed";
  session.context.ui().line(std::format("{} {}", verb, describe(step.key)));
  co_return Result<>();
}

bool is_temporary(const Error& error) {
  return error.code() == Code::kUnavailable || error.code() == Code::kIo || error.code() == Code::kTimeout;
}

struct Awaited {
  const Step* step = nullptr;
  Result<std::string> pending = std::string();  // as Kind::pending gives it
  std::string shown = {};
};

io::Task<void> look_at(Session& session, std::vector<Awaited>& awaited) {
  std::vector<Awaited*> jobs;
  FolderObjects asked;
  for (Awaited& one : awaited) {
    if (is_job(one.step->key)) asked.push_back(awaited_job(session, jobs.emplace_back(&one)->step->key));
    else one.pending = co_await one.step->kind->pending(session, *one.step->change.wanted);
  }
  if (jobs.empty()) co_return;

  const Result<schema::FolderReply> reply = co_await ask_servers(session, "wait", std::move(asked));
  for (int i = 0; i < std::ssize(jobs); ++i) {
    if (!reply.ok()) {
      jobs[i]->pending = reply.error();
      continue;
    }

    const schema::FolderVerdict& verdict = reply->verdicts(i);
    jobs[i]->pending = verdict.reason();
    if (verdict.state() == "failed") jobs[i]->pending = Error(Code::kInvalid, verdict.reason());
    for (const std::string& remark : verdict.notes())
      session.context.ui().line(std::format("The {} is {}", describe(jobs[i]->step->key), printable(remark)));
  }
}

}  // namespace

io::Task<Result<>> apply_plan(Session& session, const Declarations& folder, const Plan& plan) {
  for (const Key& key : plan.forgotten) note(session, key, "forget");
  for (const Step& step : plan.steps) {
    if (step.change.action == Action::kNone) {
      note_unchanged(session, folder, step);
      continue;
    }

    // What comes after the jobs may need them.
    const bool has_jobs =
        std::ranges::contains(session.unsent, std::string_view("submit"), &schema::FolderObject::action);
    if (has_jobs && (!is_job(step.key) || step.change.wanted == nullptr)) STEPPE_CO_TRY_VOID(co_await flush(session));
    const Result<> applied = co_await apply_step(session, step);
    if (applied.ok()) continue;

    // The next apply completes the record if this fails too.
    (void)co_await flush(session);
    co_return applied.error().wrap(describe(step.key));
  }
  co_return co_await flush(session);
}

io::Task<Result<>> await_health(Session& session, const Plan& plan, std::optional<Duration> timeout) {
  std::vector<Awaited> awaited;
  std::vector<std::string> failures;
  for (const Step& step : plan.steps) {
    const Change& change = step.change;
    if (change.is_unseen && !change.failure.empty()) failures.push_back(describe(step.key) + ": " + change.failure);
    if (change.wanted == nullptr || change.is_unseen || (!timeout && change.failure.empty())) continue;

    const bool exists = change.live != nullptr || change.action != Action::kNone;
    if (is_job(step.key) || (step.kind->pending != nullptr && exists)) awaited.push_back({&step});
  }

  Context& context = session.context;
  const MonoTime start = context.loop().now();
  MonoTime answered_at = start;
  while (!awaited.empty()) {
    const MonoTime asked_at = context.loop().now();
    co_await look_at(session, awaited);
    if (std::ranges::any_of(awaited, [](const Awaited& one) { return one.pending.ok(); }))
      answered_at = context.loop().now();
    const bool is_cut_off = context.loop().now() - answered_at > kLongestOutage;
    const bool is_late = timeout && context.loop().now() - start >= *timeout;

    for (Awaited& one : awaited) {
      std::string reason = one.pending.ok() ? *one.pending : one.pending.error().message();
      const std::string line = std::format("{}: {}", describe(one.step->key), printable(reason));
      const bool has_failed = !one.pending.ok() && (is_cut_off || !is_temporary(one.pending.error()));
      if (!reason.empty() && (is_late || has_failed || !timeout)) {
        failures.push_back(is_late && !has_failed ? std::format("{} (after {})", line, format_duration(*timeout))
                                                  : line);
        reason.clear();
      }
      if (!reason.empty() && reason != one.shown) context.ui().line("Waiting for " + line);
      one.shown = std::move(reason);
    }

    // The servers hold a request while a job is not ready. The pause is for other kinds, and for errors.
    std::erase_if(awaited, [](const Awaited& one) { return one.shown.empty(); });
    const bool was_held = session.options.patience() != 0;
    session.options.set_patience(kPatience.count());
    const Duration pause = asked_at + kHealthInterval - context.loop().now();
    if (!awaited.empty() && was_held && pause > Duration::zero())
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), pause, {}));
  }

  if (failures.empty()) co_return Result<>();
  co_return Error(Code::kUnavailable, join(failures, "\n"));
}

}  // namespace steppe::cli::declared
