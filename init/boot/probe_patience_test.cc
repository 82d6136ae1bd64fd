#include "init/boot/probe_patience.h"

#include <gtest/gtest.h>

#include <atomic>

namespace steppe::boot {
namespace {

std::atomic<int> extensions = 0, readies = 0;

void count_notice(std::string_view lines) {
  ++(lines.starts_with("READY=1") ? readies : extensions);
  readies.notify_all();
}

TEST(ProbePatience, asks_for_time_and_at_last_lets_the_machine_go_on) {
  {
    const ProbePatience quick(count_notice, std::chrono::hours(1));
  }
  EXPECT_EQ(extensions + readies, 0);

  const ProbePatience slow(count_notice, std::chrono::milliseconds(0));
  readies.wait(0);
  EXPECT_EQ(extensions, ProbePatience::kPeriods);
}

}  // namespace
}  // namespace steppe::boot
