#include "init/io/backoff.h"

#include <gtest/gtest.h>
#include <set>

#include "init/io/epoll_loop.h"

namespace steppe::io {
namespace {

TEST(BackoffTest, DoublesToItsLimitWithJitterAndBeginsAgainAfterAReset) {
  using std::chrono::seconds;
  const std::unique_ptr<EpollLoop> loop = *EpollLoop::create(1);
  SeededRng rng(1);
  Backoff backoff(*loop, rng, {seconds(1), seconds(10)});

  std::set<Duration> pauses;
  for (int i = 0; i < 100; ++i) {
    const Duration step = seconds(i < 4 ? 1 << i : 10);
    const Duration pause = backoff.next();
    EXPECT_TRUE(pause >= step / 2 && pause <= step) << i;
    pauses.insert(pause);
  }
  EXPECT_EQ(pauses.size(), 100u);

  backoff.reset();
  EXPECT_LE(backoff.next(), seconds(1));
}

}  // namespace
}  // namespace steppe::io
