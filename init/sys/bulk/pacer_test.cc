#include "init/sys/bulk/pacer.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "init/sys/bulk/priority.h"

namespace steppe::bulk {
namespace {

TEST(Pacer, AChildReadsTheLogsPaceAndCannotChangeIt) {
  ASSERT_TRUE(follow_log_syncs().ok());
  io::SpawnOptions child;
  offer_to(child);
  const auto [ours, theirs] = child.descriptors.at(0);
  EXPECT_EQ(::mmap(nullptr, 8, PROT_WRITE, MAP_SHARED, ours, 0), MAP_FAILED);
  EXPECT_EQ(::pwrite(ours, "x", 1, 0), -1);
  EXPECT_EQ(::ftruncate(ours, 0), -1);

  note_log_sync(std::chrono::milliseconds(7));
  ASSERT_EQ(::dup2(ours, theirs), theirs);
  ASSERT_TRUE(follow_log_syncs().ok());  // This process forgets the page, as an exec would make it.
  EXPECT_EQ(recent_log_sync(), Duration());
  follow_parent();
  EXPECT_EQ(recent_log_sync(), std::chrono::milliseconds(7));
}

TEST(Priority, OnlyTheWorkIsLowered) {
  const auto nice_value = [] { return ::getpriority(PRIO_PROCESS, 0); };
  const int own = nice_value();
  EXPECT_EQ(at_low_priority(nice_value)(), std::min(own + 5, 19));
  EXPECT_EQ(nice_value(), own);
}

}  // namespace
}  // namespace steppe::bulk
