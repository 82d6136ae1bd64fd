#include "init/io/timer_queue.h"

#include <gtest/gtest.h>

#include <set>

#include "init/base/rng.h"

namespace steppe::io {
namespace {

TEST(TimerQueue, AgreesWithASortedSetAlsoWhenOldIdsAreCancelled) {
  SeededRng rng(1);
  TimerQueue queue;
  std::set<std::pair<int64_t, size_t>> model;
  std::vector<std::pair<int64_t, Loop::TimerId>> started{{0, 0}};
  size_t ran = 0;

  for (int step = 0; step < 20'000 || !model.empty(); ++step) {
    if (step < 20'000 && rng.chance(1, 2)) {
      const auto at = static_cast<int64_t>(rng.below(50));
      const size_t number = started.size();
      model.emplace(at, number);
      started.emplace_back(at, queue.start({at}, [&ran, number] { ran = number; }));
    } else if (model.empty() || rng.chance(1, 2)) {
      const size_t number = rng.below(started.size());
      model.erase({started[number].first, number});
      queue.cancel(started[number].second);
    } else {
      ASSERT_EQ(queue.earliest().ns, model.begin()->first);
      queue.take_earliest()();
      ASSERT_EQ(ran, model.begin()->second);
      model.erase(model.begin());
    }
    ASSERT_EQ(queue.empty(), model.empty());
  }
}

}  // namespace
}  // namespace steppe::io
