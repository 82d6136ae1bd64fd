// Both readers in mount_syntax/ run these tests.
#include <gtest/gtest.h>
#include <sys/mount.h>

#include "init/sys/kernel/mount_syntax/options.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::kernel {
namespace {

TEST(MountSyntax, ReadsTables) {
  const std::vector<MountEntry> wanted{
      {36, 35, "98:0", "/a", "/b c\\", "rw,noatime", "ext4", "/dev/vda", "ro,sync", true},
      {37, 36, "0:5", "/", "/d (deleted)", "ro", "tmpfs", "", "rw", false}};
  EXPECT_EQ(parse_mountinfo("36 35 98:0 /a /b\\040c\\134 rw,noatime master:1 shared:2 - ext4 /dev/vda ro,sync\n"
                            "37 36 0:5 / /d\\040(deleted) ro - tmpfs  rw\n")
                .value(),
            wanted);
  EXPECT_TRUE(parse_mountinfo("").value().empty());
  for (const char* bad : {"36 35 98:0 /", "/dev/vda / ext4 rw 0 0\n"}) EXPECT_FALSE(parse_mountinfo(bad).ok()) << bad;
}

TEST(MountSyntax, SortsOptions) {
  const SortedMountOptions sorted =
      sort_mount_options("defaults,ro,noatime,,rw,user,auto,nofail,_netdev,x-a.b=c,comment=d,user=bob,loop,dirsync");
  EXPECT_EQ(sorted.flags, static_cast<unsigned long>(MS_NOATIME | MS_DIRSYNC));
  EXPECT_EQ(sorted.rest, (std::vector<std::string>{"user=bob", "loop"}));
}

TEST(MountSyntax, KeepsFlagsThatMayNotChange) {
  const SortedMountOptions sorted = sort_mount_options("nosuid,suid,bind,exec,ro", MS_NOSUID, MS_RDONLY);
  EXPECT_EQ(sorted.flags, static_cast<unsigned long>(MS_NOSUID | MS_RDONLY));
  EXPECT_EQ(sorted.rest, (std::vector<std::string>{"suid", "bind"}));
}

}  // namespace
}  // namespace steppe::kernel
