#include "agent/client/disk_users.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::client {
namespace {

TEST(DiskUsers, the_largest_come_first) {
  const kernel::TestTree tree;
  tree.write("default/small/file", "x");
  tree.write("default/db/file", std::string(3 << 20, 'x'));

  std::vector<DiskUser> users = measure_places({{"volume ", tree.at(), 2}, {"nothing", ""}}, tree.at());
  users.push_back({"an allocation", Bytes::mib(9)});
  EXPECT_EQ(describe_full_disk(Bytes::mib(5), users),
            "the data disk has 5 MiB left; the largest users are an allocation (9 MiB), volume default/db (3 MiB)");
}

TEST(DiskUsers, a_small_one_that_grows_is_named) {
  EXPECT_EQ(
      describe_filling_disk(Bytes::mib(500), {{"images", Bytes::mib(900)}, {"spool", Bytes::mib(1)}},
                            {{"images", Bytes::mib(900)}, {"spool", Bytes::mib(8)}}),
      "the data disk has 500 MiB left; the largest users are images (900 MiB), spool (8 MiB); growing: spool (+7 MiB)");
}

}  // namespace
}  // namespace steppe::client
