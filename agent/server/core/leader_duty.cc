#include "agent/server/core/leader_duty.h"

#include "agent/schema/rows_read.h"
#include "init/base/assert.h"

namespace steppe::server {

io::Task<Result<>> DutyPass::yield() {
  constexpr uint64_t kStepsPerTurn = 32;
  if (++steps % kStepsPerTurn == 0) co_await io::yield(loop);

  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the term has ended");
  co_return Result<>();
}

io::Task<void> DutyPass::add_all(TableWatch rows) {
  constexpr size_t kRowsPerTurn = 256;
  const state::Snapshot snapshot = store.snapshot();
  const bool needs_owners = rows.tells != TableWatch::Tells::kKeys;

  for (state::Change first{}; !stop.stop_requested();) {
    const std::vector<state::Change> some = rows_as_changes(snapshot, rows.table, first, kRowsPerTurn);
    for (const state::Change& row : some)
      changes.add(rows, row, needs_owners ? owners_of_row(snapshot, row) : state::RowOwners());
    if (some.size() < kRowsPerTurn) break;

    first = some.back();
    co_await io::yield(loop);
  }
}

struct LeaderDuties::Slot {
  Slot(io::Loop& loop, LeaderDuty listed) : duty(std::move(listed)), woken(loop), hurried(loop) {}

  const LeaderDuty duty;
  io::Event woken;
  io::Event hurried;
  Totals totals{.name = duty.name};
  bool running = false;
  bool needs_full_pass = false;
  Changes changes;  // for the next pass
  uint64_t changed_at = 0;
};

LeaderDuties::LeaderDuties(io::Loop& loop, Rng& rng, state::Store& store, log::Logger log, std::vector<LeaderDuty> list)
    : loop_(loop), rng_(rng), store_(store), log_(std::move(log)) {
  for (LeaderDuty& duty : list) {
    STEPPE_ASSERT(static_cast<size_t>(duty.id) == slots_.size());
    STEPPE_ASSERT(duty.retry.first > Duration::zero());
    Slot* added = slots_.emplace_back(std::make_unique<Slot>(loop, std::move(duty))).get();

    for (const TableWatch& one : added->duty.watches) watchers_[one.table].push_back({added, one, true});
    for (const TableWatch& one : added->duty.follows) watchers_[one.table].push_back({added, one, false});
  }
}

LeaderDuties::~LeaderDuties() = default;

LeaderDuties::Slot& LeaderDuties::slot(Duty id) {
  STEPPE_ASSERT(static_cast<size_t>(id) < slots_.size());
  return *slots_[static_cast<size_t>(id)];
}

void LeaderDuties::begin_term() {
  STEPPE_ASSERT(!in_term_.is_set());
  STEPPE_ASSERT(started_.running() == 0);
  term_ = std::stop_source();
  in_term_.set();
}

io::Task<void> LeaderDuties::end_term() {
  STEPPE_ASSERT(in_term_.is_set());
  in_term_.reset();
  term_.request_stop();
  co_await started_.join();
}

void LeaderDuties::start(Duty id, Work work) {
  STEPPE_ASSERT(in_term_.is_set());
  started_.spawn(serve_term(slot(id), std::move(work), term_.get_token(), {}));
}

io::Task<void> LeaderDuties::run(Duty id, Work work, std::stop_token stop, std::function<void()> ended) {
  while (!stop.stop_requested()) {
    const Result<> leads = co_await in_term_.wait({.stop = stop});
    if (!leads.ok()) co_return;

    co_await serve_term(slot(id), work, term_.get_token(), stop);
    if (ended) ended();
  }
}

void LeaderDuties::wake(Duty id) { slot(id).woken.set(); }
void LeaderDuties::hurry(Duty id) { slot(id).hurried.set(); }

uint64_t LeaderDuties::changed_at(Duty id) { return slot(id).changed_at; }
Changes LeaderDuties::take_changes(Duty id) { return std::exchange(slot(id).changes, {}); }

void LeaderDuties::note(const state::Snapshot& before, const state::Snapshot& after, const state::Change& change) {
  const TableName table = TableName::of(change);
  const bool is_index_row = table.table == state::Table::kItems && change.key.size() == table.items.size() + 1;
  const auto found = is_index_row ? watchers_.end() : watchers_.find(table);
  if (found == watchers_.end()) return;

  state::RowOwners owners;
  bool has_owners = false;
  for (const auto& [its_slot, watched, wakes] : found->second) {
    if (!its_slot->running || (watched.filter != nullptr && !watched.filter(before, after, change))) continue;
    if (watched.tells != TableWatch::Tells::kKeys && !std::exchange(has_owners, true))
      owners = owners_of_row(change.kind == state::Change::Kind::kDelete ? before : after, change);

    its_slot->changes.add(watched, change, owners);
    its_slot->changed_at = after.index();
    if (wakes) its_slot->woken.set();
  }
}

void LeaderDuties::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (!in_term_.is_set()) return;
  for (const state::Change& change : outcome.changes) note(before, after, change);
  if (before.restored_index() == after.restored_index()) return;

  // The term ends soon, but a pass may begin before that.
  for (const std::unique_ptr<Slot>& one : slots_) {
    one->needs_full_pass = true;
    if (!one->duty.watches.empty()) one->woken.set();
  }
}

// When it returns, the pass has all changes up to the present state.
io::Task<void> LeaderDuties::collect_changes(Slot& slot, DutyPass& pass) {
  while (std::exchange(slot.needs_full_pass, false)) {
    pass.changes.is_full = true;
    std::vector<TableWatch> all = slot.duty.watches;
    all.insert(all.end(), slot.duty.follows.begin(), slot.duty.follows.end());

    for (const TableWatch& one : all) {
      if (one.is_in_full_pass) co_await pass.add_all(one);
    }
  }
  pass.changes.merge(std::exchange(slot.changes, {}));
}

std::vector<LeaderDuties::Totals> LeaderDuties::totals() const {
  std::vector<Totals> all;
  for (const std::unique_ptr<Slot>& one : slots_) {
    if (one->totals.passes != 0) all.push_back(one->totals);
  }
  return all;
}

io::Task<void> LeaderDuties::wait_for_turn(Slot& slot, io::Deadline due) {
  // A duty that is always due must not keep the loop to itself.
  if (slot.woken.is_set() || due.at <= loop_.now()) co_await io::yield(loop_);
  else (void)co_await slot.woken.wait(due);

  if (slot.woken.is_set() && slot.duty.gather > Duration::zero())
    (void)co_await slot.hurried.wait(io::Deadline::in(loop_, slot.duty.gather, due.stop));

  slot.woken.reset();
  slot.hurried.reset();
}

void LeaderDuties::log_failure(const LeaderDuty& duty, const Error& error, const io::Backoff& backoff) {
  // kExists says that another write came first, which is no fault unless it goes on.
  const bool at_once = duty.warns == LeaderDuty::Warns::kAtOnce && error.code() != Code::kExists;
  if (backoff.worth_logging() || (at_once && backoff.failures() == 1)) {
    log_.warn(duty.failure, {{"duty", duty.name}, {"error", error}});
  } else {
    log_.debug(duty.failure, {{"duty", duty.name}, {"error", error}});
  }
}

io::Task<void> LeaderDuties::serve_term(Slot& slot, Work work, std::stop_token term, std::stop_token owner) {
  STEPPE_ASSERT(!slot.running);
  slot.running = true;
  slot.needs_full_pass = true;

  io::Scope tasks(loop_);
  const std::stop_callback on_term_end(std::move(term), [&tasks] { tasks.request_stop(); });
  const std::stop_callback on_owner_stop(std::move(owner), [&tasks] { tasks.request_stop(); });
  const std::stop_token stop = tasks.token();

  const LeaderDuty& duty = slot.duty;
  io::Backoff backoff(loop_, rng_, duty.retry);
  io::Deadline due = io::Deadline::in(loop_, duty.delay, stop);

  for (bool is_first = true;; is_first = false) {
    co_await wait_for_turn(slot, due);
    if (stop.stop_requested()) break;

    DutyPass pass{
        .loop = loop_, .store = store_, .stop = stop, .tasks = tasks, .is_first = is_first, .rest = duty.rest};
    const MonoTime began = loop_.now();
    const uint64_t read_before = schema::rows_read;
    co_await collect_changes(slot, pass);
    if (stop.stop_requested()) break;

    const endpoint::Outcome<> done = co_await work(pass);
    slot.totals.rows_read += schema::rows_read - read_before;
    ++slot.totals.passes;
    slot.totals.time += loop_.now() - began;
    if (stop.stop_requested()) break;

    if (done.ok()) {
      backoff.reset();
      if (duty.period) pass.again_in(*duty.period);
    } else {
      // A time that has passed would repeat the failure without a pause.
      if (pass.next <= loop_.now()) pass.next = io::Deadline().at;
      pass.again_in(backoff.next());
      slot.changes.merge(std::move(pass.changes));
      ++slot.totals.failures;
      log_failure(duty, done.error(), backoff);
    }

    due.at = pass.next;
    if (pass.rest > Duration::zero()) (void)co_await io::sleep_for(loop_, pass.rest, stop);
  }

  co_await tasks.join();
  slot.running = false;
  slot.changes = {};
}

}  // namespace steppe::server
