#include "agent/client/standby/copy_files.h"

#include <gtest/gtest.h>

#include "init/io/epoll_loop.h"
#include "tests/support/scratch_directory.h"

namespace steppe::client::copy_files {
namespace {

// The complete copy is one that an earlier release has stored.
class NextCopy : public testing::Test {
 protected:
  NextCopy() {
    std::filesystem::create_directories(directory_);
    std::filesystem::copy("tests/data/standby-1", directory_, std::filesystem::copy_options::recursive);
  }

  bool prepare() const { return prepare_next_copy(io::system_clock(), directory_, {}).ok(); }
  void receive(const std::string& text) const { node_.append("copies/db/spare/named-volume-pg/rows", text); }
  std::string rows(const std::string& copy) const { return node_.read("copies/db/" + copy + "/named-volume-pg/rows"); }

  const ScratchDirectory node_;
  const std::string directory_ = node_ / "copies/db";
};

TEST_F(NextCopy, KeepsWhatAnInterruptedRefreshHasReceived) {
  const std::string before = rows(kComplete);
  ASSERT_TRUE(prepare());
  receive("more");

  ASSERT_TRUE(prepare());
  EXPECT_EQ(rows(kNext), before + "more");
  EXPECT_EQ(rows(kComplete), before);
}

TEST_F(NextCopy, StartsFromTheCompleteCopyAfterARefreshOrItsRemoval) {
  const std::string after = rows(kComplete) + "more";
  ASSERT_TRUE(prepare());
  receive("more");
  ASSERT_TRUE(
      promote_next_copy(directory_, find_copy(directory_).value().manifest.instance(), Origin::kRefresh, {}).ok());

  ASSERT_TRUE(prepare());
  EXPECT_EQ(rows(kNext), after);

  ASSERT_TRUE(remove_next_copy(directory_).ok());
  ASSERT_TRUE(prepare());
  EXPECT_EQ(rows(kNext), after);
}

TEST_F(NextCopy, LeavesAFileOfTheSameSizeAndTimeToTheRefresh) {
  const std::string other(rows(kComplete).size(), '?');
  receive(other);
  std::filesystem::last_write_time(directory_ + "/spare/named-volume-pg/rows",
                                   std::filesystem::last_write_time(directory_ + "/complete/named-volume-pg/rows"));

  ASSERT_TRUE(prepare());
  EXPECT_EQ(rows(kNext), other);
}

}  // namespace
}  // namespace steppe::client::copy_files
