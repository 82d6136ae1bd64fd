#include "init/io/hang_guard.h"

#include <gtest/gtest.h>
#include <atomic>
#include <latch>
#include <list>

#include "init/io/epoll_loop.h"
#include "init/io/scope.h"

namespace steppe::io {
namespace {

using namespace std::chrono_literals;

class HangGuardTest : public testing::Test {
 protected:
  struct Share {
    std::latch back{1};
    std::atomic<int> calls = 0;
  };

  void run(Task<void> body) {
    start_root(*loop_, std::move(body), [this] { loop_->stop(); });
    loop_->run();
  }

  auto hanging_call() {
    return [share = share_] {
      ++share->calls;
      share->back.wait();
      return Result<int>(7);
    };
  }

  Task<void> give_up_twice_and_return() {
    HangGuard guard(*loop_);
    int late = 0;
    const auto keep = [&late](Result<int> result) { late += *result; };
    for (int i = 0; i < 2; ++i) {
      const Result<int> result = co_await guard.run(hanging_call(), Deadline::in(*loop_, 20ms), keep);
      EXPECT_EQ(result.error().code(), Code::kTimeout);
    }
    EXPECT_TRUE(guard.stuck());

    share_->back.count_down();
    const Result<int> result = co_await guard.run(hanging_call(), {});
    EXPECT_EQ(result.value_or(0), 7);
    EXPECT_EQ(late, 7);
    EXPECT_FALSE(guard.stuck());
  }

  Task<void> work_beside_hung_calls() {
    std::list<HangGuard> hung;
    for (int i = 0; i < 16; ++i)
      (void)co_await hung.emplace_back(*loop_).run(hanging_call(), Deadline::in(*loop_, 1ms));

    const int from_pool = co_await run_blocking(*loop_, [] { return 1; });
    HangGuard other(*loop_);
    const Result<int> guarded = co_await other.run([] { return Result<int>(2); }, Deadline::in(*loop_, 1min));
    EXPECT_EQ(from_pool + guarded.value_or(0), 3);
  }

  std::unique_ptr<EpollLoop> loop_ = *EpollLoop::create(1);
  std::shared_ptr<Share> share_ = std::make_shared<Share>();
};

TEST_F(HangGuardTest, OneThingThatHangsTakesOneThreadAndItsLateResultIsHandedOver) {
  run(give_up_twice_and_return());
  EXPECT_EQ(share_->calls, 2);  // the first and the last
}

TEST_F(HangGuardTest, CallsThatHangHoldUpNeitherThePoolNorOtherGuards) {
  run(work_beside_hung_calls());
  share_->back.count_down();
}

}  // namespace
}  // namespace steppe::io
