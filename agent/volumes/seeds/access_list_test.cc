#include "agent/volumes/seeds/access_list.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::seeds {
namespace {

TEST(AccessList, GivesModesButNoSetIdBitAndStaysInItsUpload) {
  const kernel::TestTree disk;
  for (const char* path : {"top/key", "top/with space", "beside"}) disk.write(path, "x");
  const kernel::Beneath tree = kernel::Beneath::at(disk.at()).value();
  ASSERT_TRUE(tree.symlink("../beside", "top/link").ok());
  const auto apply = [&](const std::string& path, uint32_t mode) {
    return apply_access(access_text({{path, {mode, ::getuid(), ::getgid()}}}), tree, "top").ok();
  };
  const uint32_t beside = tree.stat("beside")->mode;

  EXPECT_TRUE(apply("key", 0600) && apply("with space", 06755) && apply("", 02750) && apply("link", 0));
  EXPECT_EQ(tree.stat("top/key")->mode, 0600U);
  EXPECT_EQ(tree.stat("top/with space")->mode, 0755U);
  EXPECT_EQ(tree.stat("top")->mode, 02750U);

  EXPECT_FALSE(apply("../beside", 0));
  EXPECT_FALSE(apply_access("384 key", tree, "top").ok());
  EXPECT_EQ(tree.stat("beside")->mode, beside);
}

}  // namespace
}  // namespace steppe::seeds
