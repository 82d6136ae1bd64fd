#include "agent/server/core/data_duty.h"

#include <algorithm>

#include "agent/server/core/core.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

constexpr Duration kOperationWatchPeriod = 250ms, kFullQueueLook = 1s;
constexpr int kMaxDataChangeTries = 16;

struct OperationLimits {
  Duration first_retry, longest_retry;
  ptrdiff_t at_once = PTRDIFF_MAX;
};

OperationLimits limits_of(DataOperation::Kind kind) {
  using enum DataOperation::Kind;
  switch (kind) {
    case kNote: return {2s, 2s};
    case kCopy: return {2s, 30s, 4};  // All bytes go through the leader.
    case kFailover: return {200ms, 200ms};
    case kMove: return {250ms, 2s};
    case kRestore: return {5s, 5s, 4};
    case kDiscard:
    case kHandOver: break;
  }
  return {30s, 30s};
}

}  // namespace

void DataDuty::add(DataPlanner& planner, std::vector<TableName> tables) {
  sources_.push_back({&planner, std::move(tables)});
}

DataOperation::Done DataDuty::change(MakeWrites make) {
  for (int tries = 0; tries < kMaxDataChangeTries; ++tries) {
    STEPPE_CO_TRY(Writes writes, make(core_.store.snapshot()));
    if (writes.empty()) co_return endpoint::Outcome<>();

    ItemBatch batch;
    for (schema::ItemWrite& write : writes) batch.add(std::move(write));
    const endpoint::Outcome<uint64_t> stored = co_await batch.commit(core_);
    if (stored.ok()) co_return endpoint::Outcome<>();
    if (stored.error().code() != Code::kExists) co_return stored.error();
  }
  co_return Error(Code::kExists, "the volume was changed at the same time: try again");
}

DataOperation::Done DataDuty::begin(MakeWrites make, io::Deadline deadline) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await beginnings_.take(std::move(deadline)));
  co_return co_await change(std::move(make));
}

void DataDuty::note_failure(const std::string& row, DataOperation::Kind kind) {
  const OperationLimits limits = limits_of(kind);
  const auto earlier = failed_.find(row);
  const bool repeats = earlier != failed_.end() && earlier->second.kind == kind;
  const Duration wait = repeats ? std::min(2 * earlier->second.wait, limits.longest_retry) : limits.first_retry;
  failed_[row] = {kind, wait, core_.loop.now() + wait};
}

io::Task<void> DataDuty::run(std::string row, std::stop_token term) {
  Running& own = running_.at(row);
  {
    const std::stop_callback with_term(term, [&own] { own.cancel.request_stop(); });
    const endpoint::Outcome<> done = co_await own.operation.run(own.cancel.get_token());
    if (done.ok() || own.cancel.stop_requested()) failed_.erase(row);
    else note_failure(row, own.operation.kind);
  }
  running_.erase(row);

  waiting_.insert(std::move(row));
  for (const std::string& next : std::exchange(waiting_, {})) looks_.set(next, core_.loop.now());
  if (!term.stop_requested()) core_.duties.wake(Duty::kData);
}

void DataDuty::start_or_wait(DutyPass& pass, const std::string& row, DataOperation operation) {
  const MonoTime now = core_.loop.now();
  const auto failed = failed_.find(row);
  if (failed != failed_.end() && failed->second.kind == operation.kind && now < failed->second.retry_at)
    return looks_.set(row, failed->second.retry_at);

  const auto has_its_set = [&](const auto& other) { return other.second.operation.set == operation.set; };
  if (!operation.set.empty() && std::ranges::any_of(running_, has_its_set)) {
    waiting_.insert(row);
    return;
  }

  // Thousands of copies may be due, and so they do not all look again whenever one ends.
  const auto is_of_its_kind = [&](const auto& other) { return other.second.operation.kind == operation.kind; };
  if (std::ranges::count_if(running_, is_of_its_kind) >= limits_of(operation.kind).at_once)
    return looks_.set(row, now + kFullQueueLook);

  if (operation.goes_on) looks_.set(row, now + kOperationWatchPeriod);
  running_[row] = {std::move(operation)};
  pass.tasks.spawn(run(row, pass.stop));
}

void DataDuty::look_at(DutyPass& pass, const std::string& row) {
  const state::Snapshot snapshot = core_.store.snapshot();
  looks_.erase(row);
  if (const auto found = running_.find(row); found != running_.end()) {
    const DataOperation& operation = found->second.operation;
    if (!operation.goes_on) return;
    if (operation.goes_on(snapshot)) looks_.set(row, core_.loop.now() + kOperationWatchPeriod);
    else found->second.cancel.request_stop();
    return;
  }

  DataPlan plan = sources_.at(static_cast<size_t>(row.front())).planner->plan(snapshot, row.substr(1));
  if (plan.operation) return start_or_wait(pass, row, *std::move(plan.operation));

  failed_.erase(row);
  if (plan.look_at) looks_.set(row, *plan.look_at);
  if (plan.awaits_another) waiting_.insert(row);
}

io::Task<endpoint::Outcome<>> DataDuty::pass(DutyPass& pass) {
  if (pass.is_first) {
    failed_.clear();
    for (const Source& source : sources_) source.planner->begin_term();
  }
  if (pass.changes.has_keys(tables::kHomeSettings)) {
    co_await pass.add_all(watch::keys_of(tables::kHomes));
    co_await pass.add_all(watch::keys_of(tables::kStandbys));
  }

  std::set<std::string> rows = looks_.take_due(core_.loop.now());
  for (size_t i = 0; i < sources_.size(); ++i) {
    for (const TableName& table : sources_[i].tables) {
      for (const std::string& key : pass.changes.keys(table)) rows.insert(static_cast<char>(i) + key);
    }
  }

  for (const std::string& row : rows) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    look_at(pass, row);
  }
  pass.again_at(looks_.next());
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
