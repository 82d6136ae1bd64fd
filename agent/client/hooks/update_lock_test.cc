#include "agent/client/hooks/update_lock.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>

namespace steppe::client {

TEST(UpdateLock, IsHeldOnlyByALockOnARegularFile) {
  std::string path = testing::TempDir() + "update-lock-XXXXXX";
  ASSERT_NE(::mkdtemp(path.data()), nullptr);
  const auto directory = kernel::Beneath::at(path);
  ASSERT_TRUE(directory->make_directories("alloc", 0700).ok());
  EXPECT_TRUE(take_update_lock(*directory).ok());

  ASSERT_EQ(::mkfifo((path + "/" + kUpdateLockFile).c_str(), 0600), 0);
  EXPECT_TRUE(take_update_lock(*directory).ok());

  ASSERT_TRUE(directory->write(kUpdateLockFile, as_bytes("mixing\r\nmore"), 0600).ok());
  {
    const auto held = take_update_lock(*directory);
    const auto refused = take_update_lock(*directory);
    ASSERT_FALSE(refused.ok());
    EXPECT_EQ(refused.error().message(), "a task holds the update lock (mixing)");
  }
  EXPECT_TRUE(take_update_lock(*directory).ok());
  std::filesystem::remove_all(path);
}

}  // namespace steppe::client
