#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <format>

#include "agent/volumes/archive/tree_archive.h"
#include "agent/volumes/moment/disk_encryption.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/moment/moment_stage.h"
#include "init/base/rng.h"
#include "init/io/epoll_loop.h"
#include "tests/support/scratch_directory.h"

// tests/integration/data/standby_files.sh has what needs ext4 or XFS: settled stamps, mappings and reflinks.
namespace steppe::volumes {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

kernel::Beneath tree_at(const std::string& path) { return kernel::Beneath::at(path).value(); }
std::string digest_of_tree(const std::string& path) {
  return TreeArchive::scan(path).value().sha256(0, 1 << 30).value();
}

// Many of these changes fail, such as a link in a directory that is not there.
void change_tree(const ScratchDirectory& tree, Rng& rng) {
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
      for (uint64_t changes = rng.below(12); changes > 0; --changes) change_tree(from, rng);
      if (rng.chance(1, 4)) clone.emplace(io::system_clock());

      // The writer goes on during this pass, which may end early.
      const CloneLimits disturbed{.may_go_on = [&]() -> Result<> {
        if (rng.chance(1, 4)) change_tree(from, rng);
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
  EXPECT_EQ(take("large").error().code(), Code::kDenied);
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
