#include "init/sys/bulk/tree_sync.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <format>

#include "init/sys/bulk/pacer.h"
#include "init/sys/bulk/write_window.h"

namespace steppe::bulk {
namespace {

using kernel::Beneath;

// A real file system on a loop device. A copy of the device's file is what a power cut would leave.
class OnFileSystem : public testing::TestWithParam<const char*> {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(place_.data()), nullptr);
    if (::unshare(CLONE_NEWNS) != 0 || ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0 ||
        !shell(std::format("mkdir before after && truncate -s 320M disk && {} -q disk", GetParam())) ||
        !shell("mount -o loop disk before"))
      GTEST_SKIP() << "needs root, loop devices and " << GetParam();
  }
  void TearDown() override { (void)shell("umount -q before after; rm -r " + place_); }

  bool shell(const std::string& commands) const {
    return std::system(std::format("cd {} || exit; {}", place_, commands).c_str()) == 0;
  }
  Beneath before() const { return *Beneath::at(place_ + "/before"); }
  Beneath after_power_cut() const {
    EXPECT_TRUE(
        shell("cp disk cut && umount -l before && (mount -o loop,nouuid cut after || mount -o loop cut after) 2>&-"));
    return *Beneath::at(place_ + "/after");
  }
  int64_t bytes_on_disk() const {
    struct stat about{};
    EXPECT_EQ(::stat((place_ + "/disk").c_str(), &about), 0);
    return about.st_blocks * 512;
  }

  static void put(const Beneath& tree, const std::string& path, const std::string& text) {
    ASSERT_TRUE(kernel::write_all(*tree.open(path, O_WRONLY | O_CREAT, 0600), path, as_bytes(text)).ok());
  }
  static std::string content(int number) {
    return std::string(1 + number * 9001, static_cast<char>('a' + number % 26));
  }
  static std::string path_of(int number) { return std::format("tree/{}/{}", number % 3, number); }

  std::string place_ = testing::TempDir() + "bulk-XXXXXX";
};

TEST_P(OnFileSystem, ASyncedTreeSurvivesAPowerCut) {
  constexpr int kFiles = 50;
  const Beneath top = before();
  for (const char* directory : {"tree/0", "tree/1", "tree/2"}) ASSERT_TRUE(top.make_directories(directory, 0755).ok());
  put(top, path_of(7), "is overwritten in place");
  ASSERT_TRUE(shell("sync -f before"));

  for (int i = 0; i < kFiles; ++i) put(top, path_of(i), content(i));
  ASSERT_TRUE(top.symlink("1", "tree/1/link").ok());
  ASSERT_TRUE(sync_tree(*top.sub("tree")).ok());
  const Beneath left = after_power_cut();

  for (int i = 0; i < kFiles; ++i) EXPECT_TRUE(left.read(path_of(i), Bytes::mib(1)).value_or("") == content(i)) << i;
  EXPECT_TRUE(left.stat("tree/1/link").ok());
}

TEST_P(OnFileSystem, SyncedNamesSurviveAPowerCut) {
  ASSERT_TRUE(shell("cd before && mkdir -p a/old b && touch a/gone && sync -f . && mv a/old a/new && rm a/gone"));
  ASSERT_TRUE(sync_names(*before().sub("b")).ok());

  const auto entries = after_power_cut().list("a");
  ASSERT_EQ(entries.value().size(), 1U);
  EXPECT_EQ(entries->front().name, "new");
}

TEST_P(OnFileSystem, AStreamLeavesAtMostOneWindowUnwritten) {
  constexpr int64_t kPieces = 300, kPiece = 100'000;
  const int64_t empty = bytes_on_disk();
  const kernel::Fd file = *before().open("stream", O_WRONLY | O_CREAT, 0600);
  for (int i = 0; i < kPieces; ++i) ASSERT_TRUE(write(file, "stream", as_bytes(std::string(kPiece, 'x'))).ok());

  EXPECT_GE(bytes_on_disk() - empty, kPieces * kPiece - static_cast<int64_t>(WriteWindow::kLargest.count + (1 << 20)));
}

class OnJournal : public OnFileSystem {};

// Anybody's sync(2) writes the other file too, so one round without that is the proof.
TEST_P(OnJournal, OtherFilesAreNotWritten) {
  const Beneath top = before();
  ASSERT_TRUE(top.make_directories("tree", 0755).ok());
  int64_t least = INT64_MAX;
  for (int round = 0; round < 5; ++round) {
    const int64_t earlier = bytes_on_disk();
    put(top, std::format("other-{}", round), std::string(8 << 20, 'x'));
    put(top, "tree/own", content(round));
    ASSERT_TRUE(sync_tree(*top.sub("tree")).ok());
    least = std::min(least, bytes_on_disk() - earlier);
  }
  EXPECT_LT(least, 4 << 20);
}

INSTANTIATE_TEST_SUITE_P(Ext4, OnFileSystem,
                         testing::Values("mkfs.ext4", "mkfs.ext4 -O fast_commit", "mkfs.ext4 -O ^has_journal"));
INSTANTIATE_TEST_SUITE_P(Ext4, OnJournal, testing::Values("mkfs.ext4"));

// tests/integration/data/tree_sync_xfs.sh provides mkfs.xfs, and runs these.
INSTANTIATE_TEST_SUITE_P(DISABLED_Xfs, OnFileSystem, testing::Values("mkfs.xfs"));
INSTANTIATE_TEST_SUITE_P(DISABLED_Xfs, OnJournal, testing::Values("mkfs.xfs"));

}  // namespace
}  // namespace steppe::bulk
