#include "agent/server/core/leader_duty.h"

#include "init/base/assert.h"

namespace steppe::server {

struct LeaderDuties::Slot {
  Slot(io::Loop& loop, LeaderDuty listed) : duty(std::move(listed)), woken(loop), hurried(loop) {}

  const LeaderDuty duty;
  io::Event woken;
  io::Event hurried;
  Totals totals{.name = duty.name};
  bool running = false;
};

LeaderDuties::LeaderDuties(io::Loop& loop, Rng& rng, log::Logger log, std::vector<LeaderDuty> list)
    : loop_(loop), rng_(rng), log_(std::move(log)) {
  for (LeaderDuty& duty : list) {
    STEPPE_ASSERT(static_cast<size_t>(duty.id) == slots_.size());
    STEPPE_ASSERT(duty.retry.first > Duration::zero());
    slots_.push_back(std::make_unique<Slot>(loop, std::move(duty)));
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

void LeaderDuties::applied(const state::Snapshot& before, const state::Snapshot& after) {
  if (!in_term_.is_set()) return;
  if (before.table_index(state::Table::kItems) == after.table_index(state::Table::kItems)) return;

  const auto changed = [&](std::string_view table) { return before.item_index(table) != after.item_index(table); };
  for (const std::unique_ptr<Slot>& one : slots_) {
    if (std::ranges::any_of(one->duty.watches, changed)) one->woken.set();
  }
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

    DutyPass pass{.clock = loop_, .stop = stop, .tasks = tasks, .is_first = is_first, .rest = duty.rest};
    const MonoTime began = loop_.now();
    const endpoint::Outcome<> done = co_await work(pass);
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
      ++slot.totals.failures;
      log_failure(duty, done.error(), backoff);
    }

    due.at = pass.next;
    if (pass.rest > Duration::zero()) (void)co_await io::sleep_for(loop_, pass.rest, stop);
  }

  co_await tasks.join();
  slot.running = false;
}

}  // namespace steppe::server
