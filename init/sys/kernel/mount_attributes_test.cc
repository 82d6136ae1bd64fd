#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "init/sys/kernel/mounts.h"

namespace steppe::kernel {
namespace {

using Depth = DetachedMount::Depth;

constexpr uint64_t kView = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV;

uint64_t flags_of(const Fd& at, const char* below) {
  const Fd opened(::openat(at.get(), below, O_PATH | O_CLOEXEC));
  struct statvfs found = {};
  EXPECT_EQ(::fstatvfs(opened ? opened.get() : at.get(), &found), 0) << below;
  return found.f_flag & (kView | MOUNT_ATTR_NOEXEC);
}

// As on Linux 5.10 and 5.11; this kernel takes it as well.
TEST(SetAttributesByRemount, OfAMountWithoutAPlace) {
  if (::geteuid() != 0) GTEST_SKIP() << "mounting needs root";
  Result<DetachedMount> made = DetachedMount::make("tmpfs", {{"mode", "755"}}, MOUNT_ATTR_NOEXEC);
  ASSERT_TRUE(made.ok()) << made.error().message();
  Fd mount = made->release();
  ASSERT_EQ(::mkdirat(mount.get(), "before", 0755), 0);
  Result<> done = set_attributes_by_remount(mount, kView, 0, Depth::kOne);
  ASSERT_TRUE(done.ok()) << done.error().message();
  EXPECT_EQ(flags_of(mount, "before"), kView | MOUNT_ATTR_NOEXEC);
  EXPECT_EQ(::mkdirat(mount.get(), "after", 0755), -1);
  EXPECT_EQ(errno, EROFS);
  done = set_attributes_by_remount(mount, 0, MOUNT_ATTR_RDONLY, Depth::kOne);
  ASSERT_TRUE(done.ok()) << done.error().message();
  EXPECT_EQ(::mkdirat(mount.get(), "after", 0755), 0);
}

TEST(SetAttributesByRemount, OfAllBelowItAndNotTheHosts) {
  if (::geteuid() != 0) GTEST_SKIP() << "mounting needs root";
  const Fd dev(::open("/dev", O_PATH | O_CLOEXEC));
  const uint64_t host = flags_of(dev, "pts");
  Result<DetachedMount> view = DetachedMount::clone(dev.get(), "/dev", Depth::kRecursive);
  ASSERT_TRUE(view.ok()) << view.error().message();
  Fd mount = view->release();
  const Result<> done = set_attributes_by_remount(mount, kView, 0, Depth::kRecursive);
  ASSERT_TRUE(done.ok()) << done.error().message();
  EXPECT_EQ(flags_of(mount, ".") & kView, kView);
  EXPECT_EQ(flags_of(mount, "pts") & kView, kView);
  EXPECT_EQ(flags_of(dev, "pts"), host);
  EXPECT_EQ(host & MOUNT_ATTR_RDONLY, 0u);
}

TEST(SetAttributesByRemount, OfAFile) {
  if (::geteuid() != 0) GTEST_SKIP() << "mounting needs root";
  const Fd file(::open("/etc/passwd", O_PATH | O_CLOEXEC));
  Result<DetachedMount> view = DetachedMount::clone(file.get(), "/etc/passwd", Depth::kOne);
  ASSERT_TRUE(view.ok()) << view.error().message();
  Fd mount = view->release();
  const Result<> done = set_attributes_by_remount(mount, kView, 0, Depth::kOne);
  ASSERT_TRUE(done.ok()) << done.error().message();
  struct statvfs found = {};
  ASSERT_EQ(::fstatvfs(mount.get(), &found), 0);
  EXPECT_EQ(found.f_flag & kView, kView);
}

}  // namespace
}  // namespace steppe::kernel
