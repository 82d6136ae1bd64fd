#include "agent/client/hardware/partition_damage.h"

#include <gtest/gtest.h>

#include "init/sys/kernel/test_tree.h"

namespace steppe::client {
namespace {

TEST(PartitionDamage, GoesByTheStorageStepAndByWhatXfsSays) {
  const kernel::TestTree tree;
  const auto faults = [&] { return PartitionDamage(tree.at()).examine(); };
  EXPECT_TRUE(faults().empty());

  tree.write("run/steppe/storage", "state - why\ndata /dev/vda3 not checked, XFS\ndamaged state /dev/vda2\n");
  tree.write("run/steppe/xfs-data", "");
  tree.write("proc/self/mountinfo", "30 1 254:3 / /data rw - xfs /dev/vda3 rw\n");
  tree.make_directory("sys/dev/block");
  std::filesystem::create_symlink("../../block/vda/vda3", tree.at("sys/dev/block/254:3"));

  tree.write("dev/kmsg", "1,7,9,-;XFS (sdb1): Unmount and run xfs_repair\n");
  ASSERT_EQ(faults().size(), 1U) << "that is another disk";
  EXPECT_EQ(faults()[0].cause, "/state on /dev/vda2 is damaged, so it is in memory, and empty");

  tree.write("dev/kmsg", "1,7,9,-;XFS (vda3): Unmount and run xfs_repair\n");
  EXPECT_EQ(faults().at(0).kind, health::FaultKind::kDataDamaged);
}

}  // namespace
}  // namespace steppe::client
