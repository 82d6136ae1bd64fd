// tests/integration/data/homes.sh takes tasks through the gate.
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "agent/client/homes/data_check.h"
#include "agent/client/homes/home_file.h"
#include "agent/client/homes/mounted_paths.h"
#include "agent/client/homes/path_content.h"
#include "agent/client/homes/task_data.h"
#include "agent/volumes/homes.h"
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

class PathContent : public testing::Test {
 protected:
  PathContent() { STEPPE_ASSERT(mkdtemp(base_.data()) != nullptr); }
  ~PathContent() override { std::filesystem::remove_all(base_); }

  void put(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(base_ + name).parent_path());
    std::ofstream(base_ + name) << text;
  }

  std::string base_ = std::filesystem::canonical(std::filesystem::temp_directory_path()) / "homes-XXXXXX";
};

TEST_F(PathContent, WhatAProgramRemovesAtItsEndIsNoData) {
  EXPECT_FALSE(holds_files(base_ + "/none"));
  put("/run/db.pid", "1");
  put("/run/.s.5432.lock", "1");
  ASSERT_EQ(mkfifo((base_ + "/run/pipe").c_str(), 0600), 0);
  EXPECT_FALSE(holds_files(base_));

  put("/deep/er/rows", "");
  EXPECT_TRUE(holds_files(base_));
  EXPECT_TRUE(holds_files(base_ + "/deep/er/rows"));
}

TEST_F(PathContent, TheDigestCoversNamesLinksAndBytes) {
  for (const std::string tree : {"/a", "/b"}) {
    put(tree + "/sites/shop", "listen 80");
    std::filesystem::create_symlink("sites/shop", base_ + tree + "/default");
  }
  const std::string digest = content_digest(base_ + "/a");
  EXPECT_EQ(digest.size(), 64U);
  EXPECT_EQ(content_digest(base_ + "/b"), digest);
  EXPECT_EQ(content_digest(base_ + "/a/sites/shop"), content_digest(base_ + "/b/sites/shop"));

  put("/b/sites/shop", "listen 81");
  EXPECT_NE(content_digest(base_ + "/b"), digest);

  const uint64_t stamp = content_stamp(base_ + "/a");
  EXPECT_EQ(content_stamp(base_ + "/a"), stamp);
  std::filesystem::rename(base_ + "/a/default", base_ + "/a/other");
  EXPECT_NE(content_digest(base_ + "/a"), digest);
  EXPECT_NE(content_stamp(base_ + "/a"), stamp);
}

TEST_F(PathContent, ALargeOrSpecialTreeHasNoDigest) {
  put("/large/file", "");
  std::filesystem::resize_file(base_ + "/large/file", kMaxDigestedBytes.count + 1);
  EXPECT_EQ(content_digest(base_ + "/large"), "");

  put("/special/file", "");
  ASSERT_EQ(mkfifo((base_ + "/special/pipe").c_str(), 0600), 0);
  EXPECT_EQ(content_digest(base_ + "/special"), "");
  EXPECT_EQ(content_digest(base_ + "/none"), "");
}

schema::HomeData recorded_path() {
  schema::HomeData data;
  data.set_kind(model::kHostPath);
  data.set_path("/srv/data/db");
  data.set_mount_point("/srv/data");
  data.set_file_system("aa");
  data.set_inode(12);
  data.set_held_files(true);
  return data;
}

TEST(DataCheck, Faults) {
  using Change = void (*)(schema::HomeData& known, TaskData& now);
  const auto unmount = [](schema::HomeData&, TaskData& now) {
    now.place.set_mount_point("/");
    now.place.clear_inode();
    now.has_files = false;
  };
  const auto remove = [](schema::HomeData& known, TaskData& now) {
    known.set_kind(model::kNamedVolume);
    now.place.clear_inode();
    now.has_files = false;
  };
  const Change empty = [](schema::HomeData&, TaskData& now) { now.has_files = false; };
  const Change unseen = [](schema::HomeData& known, TaskData&) { known.clear_held_files(); };
  const Change other_disk = [](schema::HomeData&, TaskData& now) { now.place.set_file_system("bb"); };
  const Change remounted = [](schema::HomeData&, TaskData& now) { now.place.set_mount_point("/srv"); };
  const Change share = [](schema::HomeData&, TaskData& now) { now.shared = true; };
  const Change hangs = [](schema::HomeData&, TaskData& now) { now.probed = false; };
  const Change new_volume = [](schema::HomeData& known, TaskData&) { known.set_volume_id("old"); };
  const Change moved = [](schema::HomeData& known, TaskData&) { known.set_moved_to("b"); };
  const Change in_use = [](schema::HomeData& known, TaskData&) { known.set_in_use(true); };
  const Change replaced = [](schema::HomeData&, TaskData& now) { now.place.set_inode(13); };

  const std::vector<std::pair<std::vector<Change>, std::string>> cases{
      {{}, ""},
      {{empty}, volumes::kPathEmpty},
      {{empty, in_use}, ""},
      {{empty, in_use, replaced}, volumes::kPathEmpty},
      {{empty, in_use, other_disk}, volumes::kOtherFileSystem},
      {{unmount, in_use}, volumes::kOtherFileSystem},
      {{empty, unseen}, ""},
      {{unmount}, volumes::kOtherFileSystem},
      {{unmount, unseen}, volumes::kOtherFileSystem},
      {{other_disk}, volumes::kOtherFileSystem},
      {{remounted}, ""},
      {{other_disk, share}, ""},
      {{unmount, share}, volumes::kOtherFileSystem},
      {{unmount, share, unseen}, ""},
      {{empty, hangs}, ""},
      {{empty, new_volume}, ""},
      {{remove}, volumes::kPathEmpty},
      {{remove, unseen}, ""},
      {{remove, moved}, ""},
      {{remove, unmount}, volumes::kOtherFileSystem},
  };
  for (size_t i = 0; i < cases.size(); ++i) {
    schema::HomeData known = recorded_path();
    TaskData now{.place = known, .probed = true};
    for (const Change change : cases[i].first) change(known, now);
    EXPECT_EQ(fault_of(known, now), cases[i].second) << "case " << i;
  }
}

TEST(DataCheck, ALookForgetsNeitherFilesNorAChange) {
  schema::HomeData known = recorded_path();
  known.set_digest("one");
  TaskData now{.place = known, .probed = true};
  EXPECT_TRUE(is_worth_a_look(observed_data(known, now)));

  now.place.set_digest("two");
  known = observed_data(known, now);
  EXPECT_FALSE(is_worth_a_look(known));
  now.place.set_digest("one");
  EXPECT_TRUE(continued_data(known, now).changed());

  now.has_files = false;
  now.place.clear_held_files();
  EXPECT_TRUE(observed_data(known, now).held_files());
}

TEST(DataCheck, APathRestsWithWhatItsTaskHasLeft) {
  schema::HomeData known = recorded_path();
  known.set_in_use(true);
  const TaskData full{.place = known, .probed = true};
  const TaskData empty{.place = known, .has_files = false, .probed = true};
  EXPECT_EQ(fault_of(rested_data(known, full), empty), volumes::kPathEmpty);
  EXPECT_EQ(fault_of(rested_data(known, empty), empty), "");

  // Its disk is mounted late after a power cut.
  TaskData unmounted = empty;
  unmounted.place.set_file_system("bb");
  EXPECT_EQ(fault_of(rested_data(known, unmounted), unmounted), volumes::kOtherFileSystem);
  EXPECT_EQ(fault_of(rested_data(known, unmounted), empty), "");
}

TEST(HomeFile, WhatPathsHeldAndSharesOpen) {
  const Result<std::string> bytes = kernel::read_host_file("tests/data/homes-1/homes-with-content");
  ASSERT_TRUE(bytes.ok());
  const Result<schema::HomeFile> file = decode_home_file(*bytes);
  ASSERT_TRUE(file.ok());
  const schema::HomeData& data = file->homes(0).copies(0).data(0);
  EXPECT_TRUE(data.held_files());
  EXPECT_EQ(data.fault(), volumes::kOtherFileSystem);
  EXPECT_EQ(file->shares(0).copies(0).data(0).mount_point(), "/srv/share");
  EXPECT_EQ(encode_home_file(*file), *bytes);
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

TEST(DataCheck, APowerCutLosesFilesUnlessTheTaskIsKnownToEmptyThePath) {
  schema::HomeData database = recorded_path();
  database.set_in_use(true);
  const TaskData empty{.place = database, .has_files = false, .probed = true};
  EXPECT_EQ(fault_of(database, empty), "");
  EXPECT_EQ(fault_of(data_after_reboot(database), empty), volumes::kPathEmpty);

  const schema::HomeData queue = observed_data(database, empty);
  EXPECT_EQ(fault_of(data_after_reboot(queue), empty), "");
}

}  // namespace
}  // namespace steppe::client
