#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "init/io/wait.h"

namespace steppe::server {

// Lets callers share work that has a fixed cost, such as a log entry or a turn on another thread. An item that finds
// a free lane starts at once and alone. Those that arrive while all lanes are busy form batches, in their order. No
// item waits for a timer. Loop thread only.
template <class Item>
class Batcher {
 public:
  struct Limits {
    size_t lanes = 1;
    size_t weight = 1;  // of a batch; a heavier item has one to itself
  };
  // Leaves each item's result in the item.
  using Work = std::function<io::Task<void>(std::span<Item* const>)>;

  Batcher(io::Loop& loop, Limits limits, Work work)
      : loop_(loop), max_weight_(limits.weight), lanes_(loop, limits.lanes), work_(std::move(work)) {}

  // Returns when the item's batch is done. It has no deadline, since the work refers to the item until then.
  io::Task<void> run(Item& item, size_t weight = 1) {
    const bool is_first = open_ == nullptr || open_->weight + weight > max_weight_;
    if (is_first) open_ = std::make_shared<Batch>(loop_);
    const std::shared_ptr<Batch> batch = open_;
    batch->items.push_back(&item);
    batch->weight += weight;

    if (!is_first) {
      (void)co_await batch->done.wait();
      co_return;
    }

    const Result<io::Permits::Held> lane = co_await lanes_.take();
    if (open_ == batch) open_.reset();
    co_await work_(batch->items);
    batch->done.set();
  }

 private:
  struct Batch {
    explicit Batch(io::Loop& loop) : done(loop) {}

    std::vector<Item*> items;
    size_t weight = 0;
    io::Event done;
  };

  io::Loop& loop_;
  const size_t max_weight_;
  io::Permits lanes_;
  Work work_;
  std::shared_ptr<Batch> open_;  // waits for a lane, and takes more items; may be null
};

}  // namespace steppe::server
