#include "agent/cli/declared/apply.h"

#include <algorithm>
#include <format>

#include "agent/cli/declared_base/difference.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli::declared {
namespace {

constexpr Duration kHealthInterval = std::chrono::milliseconds(500);

// Returns the object, or none.
io::Task<Result<Objects>> read_again(Session& session, const Step& step) {
  if (step.kind->find != nullptr) co_return co_await step.kind->find(session, step.key);

  STEPPE_CO_TRY(Objects all, co_await step.kind->list(session));
  std::erase_if(all, [&](const Object& one) { return one.space != step.key.space || one.name != step.key.name; });
  co_return all;
}

// `live` is as the folder declares it.
void record_as_applied(Record& record, const Step& step, const Object& live) {
  Record::Entry entry = record.entry(step.key);
  if (entry.is_made) entry.create_index = live.create_index;
  entry.submitted = step.change.wanted->runs_once ? digest_of(step.change.wanted->fields) : "";
  record.set(step.key, entry);
}

io::Task<Result<>> write_object(Session& session, Record& record, const Step& step) {
  const bool creates = step.change.action == Action::kCreate;
  if (creates) {
    record.set(step.key, {.is_made = true});
    STEPPE_CO_TRY_VOID(co_await record.save(session.context));
  }

  const Result<> written = co_await step.kind->apply(session, step.change);
  const Result<Objects> after = co_await read_again(session, step);
  if (!after.ok()) co_return written;

  if (written.ok() && !after->empty()) record_as_applied(record, step, after->front());
  if (!written.ok() && creates && (after->empty() || written.error().code() == Code::kExists)) record.set(step.key, {});
  co_return written;
}

io::Task<Result<>> remove_object(Session& session, Record& record, const Step& step) {
  STEPPE_CO_TRY_VOID(co_await step.kind->remove(session, step.change));

  // A stopped job stays the folder's until it is collected, since its file may come back.
  STEPPE_CO_TRY(const Objects after, co_await read_again(session, step));
  if (after.empty() || after.front().create_index == 0) record.set(step.key, {});
  else record.set_pruned(step.key, after.front());
  co_return Result<>();
}

io::Task<Result<>> apply_step(Session& session, Record& record, const Step& step) {
  const Change& change = step.change;
  STEPPE_CO_TRY(const Objects found, co_await read_again(session, step));
  const Object* now = found.empty() ? nullptr : &found.front();

  if (state_of(now) != state_of(change.live)) {
    // An earlier step may have done it. Equal fields say nothing of secrets.
    const bool is_done = change.wanted == nullptr
                             ? now == nullptr
                             : now != nullptr && now->fields == change.wanted->fields && change.wanted->secrets.empty();
    if (is_done) co_return Result<>();
    co_return Error(Code::kExists, "it was changed in the cluster since the plan");
  }

  if (change.action == Action::kRemove) STEPPE_CO_TRY_VOID(co_await remove_object(session, record, step));
  else STEPPE_CO_TRY_VOID(co_await write_object(session, record, step));

  const char* verb = change.wanted == nullptr ? "Removed" : change.action == Action::kCreate ? "Created" : "Changed";
  session.context.ui().line(std::format("{} {}", verb, describe(step.key)));
  co_return Result<>();
}

bool is_temporary(const Error& error) {
  return error.code() == Code::kUnavailable || error.code() == Code::kIo || error.code() == Code::kTimeout;
}

}  // namespace

void adopt_objects(Plan& plan) {
  for (const Step& step : plan.steps) {
    if (step.change.wanted == nullptr || step.change.live == nullptr) continue;
    plan.record.set(step.key, {true, step.change.live->create_index, plan.record.entry(step.key).submitted});
  }
}

io::Task<Result<>> apply_plan(Session& session, Plan& plan) {
  for (const Step& step : plan.steps) {
    const Change& change = step.change;
    if (change.action == Action::kNone) {
      if (change.wanted != nullptr && change.live != nullptr) record_as_applied(plan.record, step, *change.live);
      continue;
    }

    const Result<> applied = co_await apply_step(session, plan.record, step);
    if (applied.ok()) continue;

    // The next apply completes the record if this fails too.
    (void)co_await plan.record.save(session.context);
    co_return applied.error().wrap(describe(step.key));
  }
  co_return co_await plan.record.save(session.context);
}

io::Task<Result<>> await_health(Session& session, const Plan& plan, Duration timeout) {
  struct Awaited {
    const Step* step = nullptr;
    std::string reason = {};
  };
  std::vector<Awaited> awaited;
  for (const Step& step : plan.steps) {
    const bool exists = step.change.live != nullptr || step.change.action != Action::kNone;
    if (step.kind->pending != nullptr && step.change.wanted != nullptr && exists) awaited.push_back({&step});
  }

  Context& context = session.context;
  const MonoTime start = context.loop().now();
  std::vector<std::string> failures;
  while (true) {
    for (Awaited& one : awaited) {
      const Result<std::string> pending = co_await one.step->kind->pending(session, *one.step->change.wanted);
      std::string reason = pending.ok() ? *pending : pending.error().message();
      const std::string line = std::format("{}: {}", describe(one.step->key), printable(reason));

      const bool is_late = context.loop().now() - start >= timeout;
      if (!reason.empty() && (is_late || (!pending.ok() && !is_temporary(pending.error())))) {
        failures.push_back(is_late ? std::format("{} (after {})", line, format_duration(timeout)) : line);
        reason.clear();
      }
      if (!reason.empty() && reason != one.reason) context.ui().line("Waiting for " + line);
      one.reason = std::move(reason);
    }

    std::erase_if(awaited, [](const Awaited& one) { return one.reason.empty(); });
    if (awaited.empty()) break;
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(context.loop(), kHealthInterval, {}));
  }

  if (failures.empty()) co_return Result<>();
  co_return Error(Code::kUnavailable, join(failures, "\n"));
}

}  // namespace steppe::cli::declared
