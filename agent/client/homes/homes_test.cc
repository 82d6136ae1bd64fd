// tests/integration/data/homes.sh takes tasks through the gate.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "agent/client/homes/home_file.h"
#include "agent/client/homes/mounted_paths.h"
#include "agent/client/homes/task_data.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

TEST(TaskData, PathsOverlapByWholeNames) {
  EXPECT_TRUE(paths_overlap("/srv/data", "/srv/data/pg"));
  EXPECT_TRUE(paths_overlap("/srv/data/pg", "/srv/data"));
  EXPECT_TRUE(paths_overlap("/", "/srv"));
  EXPECT_FALSE(paths_overlap("/srv/data", "/srv/database"));
}

TEST(MountedPaths, APathIsDeletedOnlyIfItsFileSystemIsThere) {
  EXPECT_EQ(mount_point_of("/proc/sys/no/such"), mount_point_of("/proc/sys"));
  EXPECT_EQ(mount_point_of("/proc/no/such"), "/proc");
  EXPECT_EQ(mount_point_of("/proc/self/no-such"), "");  // behind a link

  EXPECT_TRUE(is_deleted_from("/proc", "/proc/no/such"));
  EXPECT_FALSE(is_deleted_from("/proc", "/proc/version"));
  EXPECT_FALSE(is_deleted_from("/proc/no", "/proc/no/such"));
  EXPECT_FALSE(is_deleted_from("/", "/proc/no/such"));  // Another file system hides it.
  EXPECT_FALSE(is_deleted_from("", "/proc/self/no-such"));
}

TEST(TaskData, AProbeFollowsLinksAndDropsWhatIsNoFile) {
  std::string base = std::filesystem::canonical(std::filesystem::temp_directory_path()) / "homes-XXXXXX";
  ASSERT_NE(mkdtemp(base.data()), nullptr);
  std::filesystem::create_directory(base + "/real");
  std::filesystem::create_symlink("real", base + "/link");
  std::ofstream(base + "/real/rows") << "1";
  ASSERT_EQ(mkfifo((base + "/pipe").c_str(), 0600), 0);

  std::vector<TaskData> all(3);
  all[0].place.set_path(base + "/link");
  all[1].place.set_path(base + "/pipe");
  all[2].place.set_path(base + "/link/new");
  const std::vector<TaskData> probed = probe_data(all);
  std::filesystem::remove_all(base);

  ASSERT_EQ(probed.size(), 2U);
  EXPECT_EQ(probed[0].place.path(), base + "/real");
  EXPECT_TRUE(probed[0].has_files);
  EXPECT_EQ(probed[1].place.path(), base + "/real/new");
  EXPECT_TRUE(probed[1].lasting);
  EXPECT_FALSE(probed[1].has_files);
}

TEST(HomeFile, VersionOneOpensAndNoDamagedCopyDoes) {
  const Result<std::string> bytes = kernel::read_host_file("tests/data/homes-1/homes");
  ASSERT_TRUE(bytes.ok());
  const Result<schema::HomeFile> file = decode_home_file(*bytes);
  ASSERT_TRUE(file.ok());
  EXPECT_EQ(file->homes(0).name(), "db.g[0]");
  EXPECT_EQ(file->homes(0).copies(0).data(0).name(), "pgdata");
  EXPECT_EQ(encode_home_file(*file), *bytes);

  for (size_t at = 0; at < bytes->size(); ++at) {
    std::string damaged = *bytes;
    damaged[at] ^= 0x10;
    EXPECT_FALSE(decode_home_file(damaged).ok()) << at;
    EXPECT_FALSE(decode_home_file(bytes->substr(0, at)).ok()) << at;
  }
}

}  // namespace
}  // namespace steppe::client
