#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <format>
#include <thread>

#include "agent/volumes/archive/tree_archive.h"
#include "agent/volumes/moment/disk_encryption.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/moment/moment_stage.h"
#include "init/base/rng.h"
#include "init/io/epoll_loop.h"
#include "tests/support/scratch_directory.h"

// tests/integration/data/standby_xfs.sh has what needs reflinks.
namespace steppe::volumes {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

kernel::Beneath tree_at(const std::string& path) { return kernel::Beneath::at(path).value(); }
std::string digest_of_tree(const std::string& path) {
  return TreeArchive::scan(path).value().sha256(0, 1 << 30).value();
}

// Many of these changes fail, such as a link in a directory that is not there.
void change_tree(const fs::path& tree, Rng& rng) {
  const char* names[] = {"a", "a/b", "a/b/c", "a-b", "b", "b/a", "-", "\xff"};
  const std::string path = tree / names[rng.below(8)], other = tree / names[rng.below(8)];
  std::error_code ignored;
  switch (rng.below(10)) {
    case 0: fs::remove_all(path, ignored); break;
    case 1: fs::create_directory(path, ignored); break;
    case 2: fs::rename(path, other, ignored); break;
    case 3: fs::create_hard_link(path, other, ignored); break;
    case 4: fs::create_symlink(std::format("nowhere-{}", rng.below(3)), path, ignored); break;
    case 5: ::mkfifo(path.c_str(), 0640); break;
    case 6:
      fs::permissions(path, fs::perms(0700 + rng.below(64)), fs::perm_options::nofollow | fs::perm_options::replace,
                      ignored);
      break;
    default: {
      const kernel::Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK, 0644));
      const std::string text(rng.below(40'000), static_cast<char>(rng.below(3)));
      const auto offset = static_cast<off_t>(rng.below(600'000));
      if (rng.chance(1, 4)) (void)!::ftruncate(file.get(), offset);
      else if (rng.chance(1, 4)) ::fallocate(file.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, 100'000);
      else (void)!::pwrite(file.get(), text.data(), text.size(), offset);
    }
  }
}

TEST(TreeClone, EqualsItsSourceAfterAnyChangesAndInterruptions) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SeededRng rng(seed);
    const ScratchDirectory from, to;
    std::optional<TreeClone> clone(io::system_clock());

    for (int round = 0; round < 8; ++round) {
      for (uint64_t changes = rng.below(12); changes > 0; --changes) change_tree(from.path(), rng);
      if (rng.chance(1, 4)) clone.emplace(io::system_clock());

      // The writer goes on during this pass, which may end early.
      const CloneLimits disturbed{.may_go_on = [&]() -> Result<> {
        if (rng.chance(1, 4)) change_tree(from.path(), rng);
        return rng.chance(1, 20) ? Error(Code::kCancelled, "interrupted") : Result<>();
      }};
      (void)clone->update(tree_at(from.path()), tree_at(to.path()), Writers::kRunning, disturbed);

      const auto update = clone->update(tree_at(from.path()), tree_at(to.path()), Writers::kStopped, {});
      ASSERT_TRUE(update.ok()) << "seed " << seed << ": " << update.error().message();
      ASSERT_EQ(digest_of_tree(from.path()), digest_of_tree(to.path())) << "seed " << seed << ", round " << round;
      ASSERT_NE(clone->match(scan_tree(tree_at(from.path())).value()), TreeClone::Match::kDiffers) << "seed " << seed;
    }
  }
}

TEST(TreeClone, KeepsHolesAndLeavesItsReserve) {
  const ScratchDirectory from, to;
  from.append("image", "begin");
  fs::resize_file(from / "image", Bytes::gib(64).count);
  from.append("image", "end");

  TreeClone clone(io::system_clock());
  const auto crowded =
      clone.update(tree_at(from.path()), tree_at(to.path()), Writers::kStopped, {.keep_free = 1ULL << 60});
  ASSERT_FALSE(crowded.ok());
  EXPECT_EQ(crowded.error().code(), Code::kExhausted);

  ASSERT_TRUE(clone.update(tree_at(from.path()), tree_at(to.path()), Writers::kStopped, {}).ok());
  const kernel::FileInfo copy = tree_at(to.path()).stat("image").value();
  EXPECT_EQ(copy.size.count, Bytes::gib(64).count + 3);
  EXPECT_LT(copy.disk, Bytes::mib(1));
}

class Moments : public testing::Test {
 protected:
  Moments() {
    request_.set_max_pause(Duration(std::chrono::hours(1)).count());
    for (const char* name : {"one", "two"}) {
      volumes_.append(std::string(name) + "/rows", name);
      schema::HomeData& data = *request_.add_volumes()->mutable_data();
      data.set_kind("named volume");
      data.set_name(name);
      data.set_path(volumes_ / name);
    }
  }

  Result<std::string> take(const std::string& id, MonoTime until = {INT64_MAX}) {
    STEPPE_TRY_VOID(stage_.prepare(request_, {}));
    STEPPE_TRY_VOID(stage_.finish(until, {}));
    schema::MomentManifest fresh;
    fresh.set_id(id);
    STEPPE_TRY(const schema::MomentManifest sealed, stage_.seal(fresh));
    return sealed.id();
  }

  ScratchDirectory volumes_, moment_;
  schema::MomentRequest request_;
  MomentStage stage_{io::system_clock(), moment_.path()};
};

TEST_F(Moments, GetANewIdOnlyWhenAFileHasChanged) {
  EXPECT_EQ(take("first").value(), "first");
  EXPECT_EQ(take("second").value(), "first");

  volumes_.append("two/rows", "!");
  EXPECT_EQ(take("third").value(), "third");
  EXPECT_EQ(moment_.read("named-volume-two/rows"), "two!");
  EXPECT_EQ(read_manifest(tree_at(moment_.path())).value().id(), "third");

  request_.mutable_volumes()->RemoveLast();
  EXPECT_EQ(take("fourth").value(), "fourth");
  EXPECT_FALSE(fs::exists(moment_ / "named-volume-two"));
}

TEST_F(Moments, AChangeCountsAlsoIfItsPauseWasTooShort) {
  EXPECT_EQ(take("first").value(), "first");
  volumes_.append("one/rows", "!");
  EXPECT_EQ(take("late", {}).error().code(), Code::kTimeout);
  EXPECT_EQ(take("second").value(), "second");
}

TEST_F(Moments, RefuseWhatMustNotReplaceACopy) {
  request_.set_max_bytes(1);
  EXPECT_TRUE(take("named volumes have no limit").ok());

  // With a second volume, the moment would be partial.
  request_.mutable_volumes()->RemoveLast();
  request_.mutable_volumes(0)->mutable_data()->set_kind("host path");
  EXPECT_EQ(take("large").error().code(), Code::kDenied);
  request_.mutable_volumes(0)->mutable_data()->set_kind("named volume");
  request_.clear_max_bytes();

  fs::remove(volumes_ / "one/rows");
  EXPECT_TRUE(take("never had files").ok());
  request_.mutable_volumes(0)->set_has_files(true);
  EXPECT_THAT(take("emptied").error().message(), HasSubstr("named volume one had files, and is empty now"));

  fs::remove(volumes_ / "one");
  EXPECT_EQ(take("missing").error().code(), Code::kNotFound);
  fs::create_directory_symlink("two", volumes_ / "one");
  EXPECT_THAT(take("linked").error().message(), HasSubstr("named volume one cannot be opened"));
}

TEST_F(Moments, TakeAnEmptyVolumeOnlyIfItsTaskHasEmptiedIt) {
  fs::remove(volumes_ / "one/rows");
  request_.mutable_volumes()->RemoveLast();
  request_.mutable_volumes(0)->set_has_files(true);
  const uint64_t same = tree_at(volumes_.path()).stat("one").value().inode;

  const struct {
    uint64_t inode;
    bool in_use, held_files, is_taken;
  } rows[] = {{same, true, true, true},      {same, false, false, true}, {same, false, true, false},
              {same + 1, true, true, false}, {0, false, false, false},   {0, true, false, true}};
  for (const auto& row : rows) {
    schema::HomeData& data = *request_.mutable_volumes(0)->mutable_data();
    data.set_inode(row.inode);
    data.set_in_use(row.in_use);
    data.set_held_files(row.held_files);
    EXPECT_EQ(take("emptied").ok(), row.is_taken) << &row - rows;
  }
}

TEST_F(Moments, NameAVolumeThatTheyLeaveOut) {
  EXPECT_EQ(take("whole").value(), "whole");
  fs::rename(volumes_ / "one", volumes_ / "away");
  EXPECT_EQ(take("partial").value(), "partial");
  EXPECT_EQ(take("unchanged").value(), "partial");

  const schema::MomentManifest partial = read_manifest(tree_at(moment_.path())).value();
  ASSERT_EQ(partial.left_out_size(), 1);
  EXPECT_THAT(partial.left_out(0).error(), HasSubstr("named volume one cannot be opened"));
  EXPECT_FALSE(fs::exists(moment_ / "named-volume-one"));

  // The last copy no longer tells that it had files.
  fs::create_directory(volumes_ / "one");
  request_.mutable_volumes(0)->mutable_data()->set_held_files(true);
  EXPECT_EQ(take("lost").value(), "lost");
  EXPECT_FALSE(fs::exists(moment_ / "named-volume-one"));

  fs::rename(volumes_ / "away", volumes_ / "one");
  EXPECT_EQ(take("whole again").value(), "whole again");
  EXPECT_EQ(moment_.read("named-volume-one/rows"), "one");

  for (const char* name : {"one", "two"}) fs::remove_all(volumes_ / name);
  EXPECT_EQ(take("nothing").error().code(), Code::kNotFound);
}

// Lets a stamp settle with the next tick of the kernel's clock, and not after a second.
class TickClock : public Clock {
 public:
  MonoTime now() const override { return {}; }
  WallTime wall() const override { return last_tick() + std::chrono::milliseconds(1100); }

  static void await_tick() {
    const WallTime began = io::system_clock().wall();
    while (last_tick() <= began) std::this_thread::yield();
  }

 private:
  static WallTime last_tick() {
    timespec time{};
    ::clock_gettime(CLOCK_REALTIME_COARSE, &time);
    return {time.tv_sec * std::nano::den + time.tv_nsec};
  }
};

// The volume lies beside the test's program, since stamps do not settle on tmpfs. The test is the writer.
class WatchedMoments : public testing::Test {
 protected:
  void SetUp() override {
    std::string path = fs::read_symlink("/proc/self/exe").parent_path().parent_path() / "watched-XXXXXX";
    ASSERT_NE(::mkdtemp(path.data()), nullptr);
    base_ = path;
    volume_ = base_ / "volume";
    fs::create_directories(volume_ / "cold");
    if (!stamps_mapped_writes(tree_at(volume_))) GTEST_SKIP() << "the build directory is not on ext4, XFS or Btrfs";

    for (const char* name : {"cold/pages", "cold/other", "log"}) append(name);
    request_.set_max_pause(1);
    schema::HomeData& data = *request_.add_volumes()->mutable_data();
    data.set_kind("volume");
    data.set_name("v");
    data.set_path(volume_.string());
  }
  void TearDown() override { fs::remove_all(base_); }

  void append(const std::string& name) const { std::ofstream(volume_ / name, std::ios::app) << "line\n"; }
  bool is_equal() const { return digest_of_tree(volume_) == digest_of_tree(moment_ / "volume-v"); }

  // All stamps settle, except that of the log.
  void prepare(const std::function<void()>& meanwhile = [] {}) {
    append("log");
    TickClock::await_tick();
    const CloneLimits busy{.may_go_on = [&] {
      append("log");
      meanwhile();
      return Result<>();
    }};
    ASSERT_EQ(stage_.prepare(request_, busy).value(), MomentStage::Next::kPauseAndFinish);
  }

  static OpenFiles own_files(size_t max_descriptors) {
    OpenFiles found;
    add_open_files("/proc/self", max_descriptors, found);
    return found;
  }
  Result<> finish(const MomentStage::FindOpenFiles& find_open = own_files) {
    STEPPE_TRY_VOID(stage_.finish({INT64_MAX}, {}, find_open));
    return stage_.confirm(find_open);
  }

  // Its descriptor is closed.
  std::shared_ptr<char> map_pages() const {
    const kernel::Fd file = tree_at(volume_).open("cold/pages", O_RDWR).value();
    void* address = ::mmap(nullptr, 1, PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
    return {static_cast<char*>(address), [](char* mapped) { ::munmap(mapped, 1); }};
  }

  fs::path base_, volume_;
  ScratchDirectory moment_;
  TickClock clock_;
  schema::MomentRequest request_;
  MomentStage stage_{clock_, moment_.path(), MomentStage::Watching::kAlways};
};

TEST_F(WatchedMoments, AWatchScansOnlyWhatHasChanged) {
  ChangeWatch watch;
  ASSERT_EQ(watch.begin(tree_at(volume_)).value().files.size(), 5U);
  append("cold/pages");
  fs::create_directories(volume_ / "new/below");

  const TreeScan scan = watch.scan_changes(tree_at(volume_)).value();
  std::string paths;
  for (const ScannedFile& file : scan.files) paths += file.path + " ";
  EXPECT_EQ(paths, ". cold/pages new new/below ");
}

TEST_F(WatchedMoments, HaveWritesThroughAMapping) {
  std::shared_ptr<char> pages = map_pages();
  for (const char letter : {'a', 'b', 'c'}) {
    prepare();
    *pages = letter;
    if (letter == 'c') pages.reset();
    ASSERT_TRUE(finish().ok()) << letter;
    EXPECT_EQ(moment_.read("volume-v/cold/pages")[0], letter);
  }
}

TEST_F(WatchedMoments, HaveWritesThroughOtherNames) {
  fs::create_hard_link(volume_ / "cold/pages", volume_ / "second");
  fs::create_hard_link(volume_ / "cold/other", base_ / "outside");
  append("single");
  prepare();

  append("second");
  fs::remove(volume_ / "second");
  append("../outside");
  fs::create_hard_link(volume_ / "single", volume_ / "new");
  append("new");
  ASSERT_TRUE(finish().ok());
  EXPECT_TRUE(is_equal());
}

TEST_F(WatchedMoments, FollowRenamedDirectories) {
  prepare();
  fs::rename(volume_ / "cold", volume_ / "moved");
  append("moved/pages");
  fs::create_directory(volume_ / "cold");
  append("cold/new");
  ASSERT_TRUE(finish().ok());
  EXPECT_TRUE(is_equal());

  prepare();
  fs::rename(volume_, base_ / "former");
  fs::create_directories(volume_ / "another");
  ASSERT_TRUE(finish().ok());
  EXPECT_TRUE(is_equal());
}

TEST_F(WatchedMoments, LookAtEverythingAfterLostEvents) {
  size_t queue = 0;
  std::ifstream("/proc/sys/fs/inotify/max_queued_events") >> queue;
  if (queue > 2'000'000) GTEST_SKIP() << "the kernel's queue of events is too long to fill";
  prepare();

  // The kernel merges an event only with the one before it.
  const kernel::Beneath tree = tree_at(volume_);
  for (size_t event = 0; event <= queue; ++event) (void)tree.open(event % 2 == 0 ? "log" : "cold/other", O_WRONLY);
  append("cold/pages");
  ASSERT_TRUE(finish().ok());
  EXPECT_TRUE(is_equal());
}

TEST_F(WatchedMoments, LookAtEverythingIfTheOpenFilesAreUnknown) {
  const std::shared_ptr<char> pages = map_pages();
  prepare();
  *pages = 'x';
  ASSERT_TRUE(finish([](size_t) { return own_files(1); }).ok());
  EXPECT_TRUE(is_equal());
}

TEST_F(WatchedMoments, AChangeWithoutAnEventSpoilsThemUntilEverythingIsLookedAt) {
  for (int tries = 1; tries <= 3; ++tries) {
    prepare();
    fs::create_hard_link(volume_ / "cold/pages", base_ / "outside");
    append("../outside");
    fs::remove(base_ / "outside");

    const Result<> finished = finish();
    ASSERT_EQ(finished.ok(), tries == 3);
    if (finished.ok()) break;
    EXPECT_THAT(finished.error().message(), HasSubstr("cold/pages has changed without a change event"));
  }
  EXPECT_TRUE(is_equal());
}

// A watch would take the event after the pause for the cause of the change.
TEST_F(WatchedMoments, UseNoWatchIfAListingFitsThePause) {
  for (size_t file = 0; file < MomentStage::kManyFiles; ++file) std::ofstream(volume_ / std::to_string(file)).close();
  TickClock::await_tick();
  MomentStage stage(clock_, moment_.path());
  const CloneLimits busy{.may_go_on = [&] {
    append("log");
    return Result<>();
  }};
  ASSERT_EQ(stage.prepare(request_, busy).value(), MomentStage::Next::kPauseAndFinish);

  fs::create_hard_link(volume_ / "cold/pages", base_ / "outside");
  append("../outside");
  fs::remove(base_ / "outside");
  ASSERT_TRUE(stage.finish({INT64_MAX}, {}, own_files).ok());
  append("cold/pages");
  ASSERT_TRUE(stage.confirm(own_files).ok());
  EXPECT_EQ(moment_.read("volume-v/cold/pages"), "line\nline\n");
}

TEST_F(WatchedMoments, AreNotSpoiledByWritesAfterThePause) {
  prepare();
  ASSERT_TRUE(stage_.finish({INT64_MAX}, {}, own_files).ok());
  const std::string paused = digest_of_tree(volume_);

  const std::shared_ptr<char> pages = map_pages();
  *pages = 'x';
  fs::create_hard_link(volume_ / "cold/other", volume_ / "new");
  EXPECT_TRUE(stage_.confirm(own_files).ok());
  EXPECT_EQ(digest_of_tree(moment_ / "volume-v"), paused);
}

TEST_F(WatchedMoments, EqualTheVolumeOrAreRefusedAfterAnyChanges) {
  SeededRng rng(1);
  int refused = 0;
  for (int round = 0; round < 60; ++round) {
    prepare([&] {
      if (rng.chance(1, 8)) change_tree(volume_, rng);
    });
    for (uint64_t changes = rng.below(10); changes > 0; --changes) change_tree(volume_, rng);

    const Result<> finished = finish();
    ASSERT_TRUE(finished.ok() ? is_equal() : finished.error().code() == Code::kUnavailable) << round;
    if (!finished.ok()) ++refused;
  }
  EXPECT_LT(refused, 10);  // Only a link that comes and goes escapes the watch.
}

TEST(OpenFiles, AreThoseOfTheNamedCgroups) {
  const ScratchDirectory proc;
  proc.append("7/cgroup", "0::/steppe/one-task\n");
  proc.append("7/maps", "1-2 r--s 0 fe:00 100000041   /data/a b\n2-3 rw-p 0 fe:00 100000042   /lib/c\n");
  proc.append("7/fd/3", "");
  proc.append("8/cgroup", "0::/steppe/two-task\n");
  proc.append("8/maps", "");
  for (const char* name : {"8/fd/3", "8/task/8", "8/task/9"}) proc.append(name, "");

  const OpenFiles found = open_files_in_cgroups({"one"}, 10, proc.path());
  EXPECT_TRUE(found.complete);
  EXPECT_EQ(found.inodes, (std::set<uint64_t>{100000041, tree_at(proc.path()).stat("7/fd/3").value().inode}));

  EXPECT_FALSE(open_files_in_cgroups({"two"}, 10, proc.path()).complete);
  EXPECT_FALSE(open_files_in_cgroups({"one", "absent"}, 10, proc.path()).complete);
  EXPECT_FALSE(open_files_in_cgroups({}, 10, proc.path()).complete);
}

TEST(Manifest, OfVersionOneOpens) {
  const Result<schema::MomentManifest> manifest = read_manifest(tree_at("tests/data/standby-1/complete"));
  ASSERT_TRUE(manifest.ok()) << manifest.error().message();
  EXPECT_EQ(manifest->instance().name(), "db.g[0]");
  ASSERT_EQ(manifest->volumes_size(), 1);
  EXPECT_EQ(manifest->volumes(0).directory(), moment_directory_name(manifest->volumes(0).data()));
  EXPECT_TRUE(manifest->volumes(0).has_files());
}

TEST(Manifest, NamesNothingOutsideItsDirectory) {
  const ScratchDirectory moment;
  moment.append("a/b/file", "");
  for (const char* directory : {"..", ".", "", "a/b", "/tmp", "absent"}) {
    schema::MomentManifest manifest;
    manifest.set_id("id");
    manifest.add_volumes()->set_directory(directory);
    ASSERT_TRUE(write_manifest(tree_at(moment.path()), manifest).ok());
    EXPECT_EQ(read_manifest(tree_at(moment.path())).error().code(), Code::kCorrupt) << directory;
  }

  schema::HomeData data;
  data.set_kind("host path");
  data.set_name("/srv/my db");
  EXPECT_EQ(moment_directory_name(data), "host-path-%2Fsrv%2Fmy%20db");
  data.set_name(std::string(300, '/'));
  EXPECT_LE(moment_directory_name(data).size(), 255U);
}

TEST(DiskEncryption, NeedsDmCryptBelowEveryPart) {
  const ScratchDirectory sys;
  const kernel::Beneath tree = tree_at(sys.path());
  const uint64_t device = tree.stat(".").value().device;
  const std::string top = std::format("dev/block/{}:{}/", major(device), minor(device));
  EXPECT_FALSE(is_on_encrypted_disk(tree, sys.path()));

  sys.append(top + "dm/uuid", "LVM-abc\n");
  sys.append(top + "slaves/dm-0/dm/uuid", "CRYPT-LUKS2-0123-data\n");
  EXPECT_TRUE(is_on_encrypted_disk(tree, sys.path()));

  sys.append(top + "slaves/dm-1/dm/uuid", "CRYPT-VERITY-0123-root\n");
  EXPECT_FALSE(is_on_encrypted_disk(tree, sys.path()));
}

}  // namespace
}  // namespace steppe::volumes
