#include "tests/sim/sim_loop.h"

#include <limits>
#include <utility>

#include "init/base/assert.h"

namespace steppe::sim {

constexpr int kSlotBits = 24;  // of a timer's id; the rest is its order

io::Loop::TimerId SimLoop::add(MonoTime at, io::Work work) {
  if (free_.empty()) {
    STEPPE_ASSERT(slots_.size() < (1U << kSlotBits));
    free_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const uint32_t slot = free_.back();
  free_.pop_back();
  slots_[slot] = {++order_, std::move(work)};
  timers_.push({at, order_, slot});
  return order_ << kSlotBits | slot;
}

io::Work SimLoop::free_slot(uint32_t slot) {
  free_.push_back(slot);
  return std::exchange(slots_[slot], {}).second;
}

void SimLoop::cancel_timer(TimerId id) {
  const auto slot = static_cast<uint32_t>(id & ((1U << kSlotBits) - 1));
  if (id != 0 && slots_[slot].first == id >> kSlotBits) free_slot(slot);
}

bool SimLoop::due_by(MonoTime until) {
  while (!timers_.empty() && slots_[timers_.top().slot].first != timers_.top().order) timers_.pop();
  return !posted_.empty() || (!timers_.empty() && timers_.top().at <= until);
}

void SimLoop::run_on_pool(io::Work work, io::Work done) {
  const Duration delay = std::chrono::microseconds(1 + rng_.below(200));
  start_timer(now_ + delay, [this, work = std::move(work), done = std::move(done)]() mutable {
    work();
    post(std::move(done));
  });
}

bool SimLoop::turn() {
  if (!due_by({std::numeric_limits<int64_t>::max()})) return false;
  io::Work work;
  if (!posted_.empty() && (timers_.empty() || timers_.top() > Timer{now_, posted_.front().first})) {
    work = std::move(posted_.front().second);
    posted_.pop_front();
  } else {
    now_ = timers_.top().at;
    work = free_slot(timers_.top().slot);
    timers_.pop();
  }
  ++turns_;
  work();
  return true;
}

void SimLoop::run_for(Duration duration) {
  const MonoTime until = now_ + duration;
  while (due_by(until)) turn();
  now_ = until;
}

bool SimLoop::run_until(const std::function<bool()>& done, Duration limit) {
  const MonoTime until = now_ + limit;
  while (!done()) {
    if (!due_by(until)) return false;
    turn();
  }
  return true;
}

}  // namespace steppe::sim
