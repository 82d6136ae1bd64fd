#include "agent/client/context/disk_probe.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <fstream>

#include "agent/schema/node.pb.h"
#include "tests/support/scratch_directory.h"

namespace steppe::client {
namespace {

TEST(DiskProbe, ASoundDiskAndAMissingDirectoryAreNoFault) {
  const ScratchDirectory directory;
  for (const DiskProbe probe : {DiskProbe::kFlush, DiskProbe::kQuiet}) {
    EXPECT_FALSE(probe_disk(directory.path(), probe));
    EXPECT_FALSE(probe_disk(directory / "not/made/yet", probe));
  }
}

TEST(DiskProbe, OnlyErrorsOfTheDiskItselfCount) {
  EXPECT_EQ(disk_fault_of_errno(EROFS), model::DiskFault::kReadOnly);
  EXPECT_EQ(disk_fault_of_errno(EIO), model::DiskFault::kUnreadable);
  for (const int number : {0, ENOSPC, EDQUOT, EMFILE, EINVAL, EACCES}) EXPECT_FALSE(disk_fault_of_errno(number));

  EXPECT_FALSE(disk_fault_of_mount({.super_options = "rw,errors=remount-ro"}));
  EXPECT_EQ(disk_fault_of_mount({.super_options = "rw,abort,emergency_ro"}), model::DiskFault::kReadOnly);
  EXPECT_EQ(disk_fault_of_mount({.super_options = "rw,shutdown"}), model::DiskFault::kUnreadable);
}

TEST(DiskProbe, ADirectoryThatWasOnAnotherDiskIsMissed) {
  const ScratchDirectory state;
  EXPECT_FALSE(find_missing_disk(state.path(), {state.path(), state / "alloc"}));

  std::ifstream fixture("tests/data/client-files-1/other_disks");
  std::string line;
  ASSERT_TRUE(std::getline(fixture, line));
  state.append(kOtherDisksFile, state.path() + line + "\n");
  EXPECT_FALSE(find_missing_disk(state.path(), {state / "data"}));
  EXPECT_EQ(find_missing_disk(state.path(), {state / "data/alloc"}).value().fault, model::DiskFault::kMissing);
}

TEST(DiskProbe, ANodeCarriesItsFaultsInItsAttributes) {
  const model::FailingDisk own{model::DiskFault::kReadOnly, "no writes"};
  const model::FailingDisk of_volume{model::DiskFault::kMissing, "it is gone", "pv"};
  schema::Node node;
  model::describe_volume_disks({of_volume}, node);
  model::describe_own_disk(&own, node);
  EXPECT_EQ(model::failing_disks(node), (std::vector{own, of_volume}));

  model::describe_volume_disks({}, node);
  model::describe_own_disk(nullptr, node);
  EXPECT_TRUE(node.attributes().empty());
}

}  // namespace
}  // namespace steppe::client
