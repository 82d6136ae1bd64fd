#pragma once

#include <cstdint>
#include <vector>

#include "init/io/loop.h"

namespace steppe::io {

// A loop's timers, earliest first, and those of one instant in the order of their start. A heap in one array: a server has
// several timers for each client, and starts and cancels one for nearly every call.
class TimerQueue {
 public:
  Loop::TimerId start(MonoTime at, Work work);  // never 0
  // Does nothing for 0, or for a timer that was taken or cancelled.
  void cancel(Loop::TimerId id);

  bool empty() const { return heap_.empty(); }
  // Both require a timer.
  MonoTime earliest() const { return {heap_.front().at_ns}; }
  Work take_earliest() { return remove(heap_.front().slot); }

 private:
  struct Entry {
    int64_t at_ns;
    uint64_t order;
    uint32_t slot;

    bool before(const Entry& other) const { return at_ns != other.at_ns ? at_ns < other.at_ns : order < other.order; }
  };
  struct Slot {
    Loop::TimerId id = 0;  // 0: free
    Work work;
  };

  Work remove(uint32_t slot);
  void settle(size_t hole, const Entry& entry);
  void put(size_t place, const Entry& entry);

  std::vector<Entry> heap_;
  std::vector<Slot> slots_;
  std::vector<uint32_t> places_;  // in the heap, by slot
  std::vector<uint32_t> free_;
  uint64_t started_ = 0;
};

}  // namespace steppe::io
