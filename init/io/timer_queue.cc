#include "init/io/timer_queue.h"

#include <algorithm>
#include <utility>

#include "init/base/assert.h"

namespace steppe::io {
namespace {

constexpr size_t kHeapArity = 4;
// An id has its slot, counted from 1, in the low bits. The number of its start above them tells it from the slot's others.
constexpr int kTimerSlotBits = 24;
constexpr uint64_t kTimerSlotMask = (uint64_t{1} << kTimerSlotBits) - 1;

}  // namespace

Loop::TimerId TimerQueue::start(MonoTime at, Work work) {
  if (free_.empty()) {
    STEPPE_ASSERT(slots_.size() < kTimerSlotMask);
    free_.push_back(static_cast<uint32_t>(slots_.size()));
    slots_.emplace_back();
    places_.emplace_back();
  }
  const uint32_t slot = free_.back();
  free_.pop_back();

  ++started_;
  slots_[slot] = {started_ << kTimerSlotBits | (slot + 1), std::move(work)};
  heap_.emplace_back();
  settle(heap_.size() - 1, {at.ns, started_, slot});
  return slots_[slot].id;
}

void TimerQueue::cancel(Loop::TimerId id) {
  const auto slot = static_cast<uint32_t>((id & kTimerSlotMask) - 1);
  if (slot < slots_.size() && slots_[slot].id == id) remove(slot);
}

Work TimerQueue::remove(uint32_t slot) {
  const Entry last = heap_.back();
  heap_.pop_back();
  if (last.slot != slot) settle(places_[slot], last);

  free_.push_back(slot);
  return std::exchange(slots_[slot], {}).work;
}

// Moves the hole up or down to where `entry` belongs.
void TimerQueue::settle(size_t hole, const Entry& entry) {
  while (hole > 0) {
    const size_t parent = (hole - 1) / kHeapArity;
    if (!entry.before(heap_[parent])) break;
    put(std::exchange(hole, parent), heap_[parent]);
  }

  while (hole * kHeapArity + 1 < heap_.size()) {
    size_t least = hole * kHeapArity + 1;
    const size_t end = std::min(least + kHeapArity, heap_.size());
    for (size_t child = least + 1; child < end; ++child) {
      if (heap_[child].before(heap_[least])) least = child;
    }
    if (!heap_[least].before(entry)) break;
    put(std::exchange(hole, least), heap_[least]);
  }
  put(hole, entry);
}

void TimerQueue::put(size_t place, const Entry& entry) {
  heap_[place] = entry;
  places_[entry.slot] = static_cast<uint32_t>(place);
}

}  // namespace steppe::io
