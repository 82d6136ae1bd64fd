#include "init/sys/bulk/write_window.h"

#include <gtest/gtest.h>

namespace steppe::bulk {
namespace {

using namespace std::chrono_literals;

// Fills one window for a disk that writes so many megabytes a second, and returns the rest after it.
Duration fill(WriteWindow& window, uint64_t speed, Duration log_sync = {}) {
  constexpr uint64_t kPiece = 64 << 10;
  uint64_t bytes = kPiece;
  while (!window.add(kPiece, {})) bytes += kPiece;
  return window.drained(std::chrono::microseconds(bytes / speed), log_sync);
}

TEST(WriteWindow, GrowsOnAFastDiskAndShrinksInOneStep) {
  WriteWindow window;
  for (int i = 0; i < 5; ++i) EXPECT_EQ(fill(window, 1000), 0s);
  EXPECT_EQ(window.size(), WriteWindow::kLargest.count);

  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(fill(window, 10), 0s);
    EXPECT_LE(window.size(), 501'000U) << "that is 50 ms of the card";
  }
}

TEST(WriteWindow, AFullQueueCountsAsAWait) {
  WriteWindow window;
  ASSERT_TRUE(window.add(WriteWindow::kSmallest.count, 1s));
  window.drained(0s, 0s);
  EXPECT_EQ(window.size(), WriteWindow::kSmallest.count);
}

TEST(WriteWindow, RestsWhileTheLogIsSlowAndNeverStops) {
  WriteWindow window;
  EXPECT_EQ(window.drained(40ms, 100ms), 0ms);
  EXPECT_EQ(window.drained(40ms, 1min), 80ms);
  EXPECT_EQ(window.drained(400ms, 300ms), 300ms);
  EXPECT_EQ(window.drained(1min, 1min), WriteWindow::kLongestRest);
}

}  // namespace
}  // namespace steppe::bulk
