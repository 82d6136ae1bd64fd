#include "agent/volumes/archive/mirror.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "agent/volumes/archive/digest_cache.h"
#include "agent/volumes/archive/tree_archive.h"
#include "init/base/rng.h"
#include "tests/support/scratch_directory.h"

namespace steppe::volumes {
namespace {

namespace fs = std::filesystem;

class Mirror : public testing::Test {
 protected:
  // Returns how many bytes were sent.
  Result<uint64_t> pass(Writers writers, const std::function<void()>& between_steps = [] {}) {
    STEPPE_TRY(MirrorSource source, MirrorSource::begin(from_.path(), writers, source_cache_));
    described_bytes_ = 0;
    STEPPE_TRY(MirrorTarget target, MirrorTarget::begin(to_.path(), writers, {}, 0, target_cache_));
    for (uint64_t sent = 0;;) {
      between_steps();
      STEPPE_TRY(const auto described, source.describe());
      STEPPE_TRY(const auto wanted, target.compare(described));
      described_bytes_ += described.ByteSizeLong();
      if (described.last()) return sent;

      between_steps();
      for (const schema::MirrorBatch& ranges : split_into_pieces(wanted)) {
        STEPPE_TRY(const auto piece, source.read(ranges));
        STEPPE_TRY_VOID(target.write(piece));
        for (const auto& range : piece.files()) sent += range.data().size();
      }
    }
  }

  bool equal() const {
    const auto digest = [](const ScratchDirectory& dir) {
      return TreeArchive::scan(dir.path()).value().sha256(0, 1 << 30).value();
    };
    return digest(from_) == digest(to_);
  }

  // Many of these changes fail, such as a link in a directory that is not there.
  void change_at_random(Rng& rng) const {
    const char* names[] = {"a", "a/b", "a/b/c", "a-b", "b", "b/a", "-", "\xff"};
    const std::string path = from_ / names[rng.below(8)], other = from_ / names[rng.below(8)];
    std::error_code ignored;
    switch (rng.below(10)) {
      case 0: fs::remove_all(path, ignored); break;
      case 1: fs::create_directories(path, ignored); break;
      case 2: fs::create_hard_link(other, path, ignored); break;
      case 3: fs::create_symlink("no/where" + std::to_string(rng.below(2)), path, ignored); break;
      case 4: fs::rename(other, path, ignored); break;
      case 5: fs::resize_file(path, rng.below(50'000), ignored); break;
      case 6: ::chmod(path.c_str(), 04700 | static_cast<mode_t>(rng.below(64))); break;
      case 7: ::setxattr(path.c_str(), "user.note", "abc", rng.below(4), 0); break;
      default: std::ofstream(path, std::ios::app) << std::string(rng.below(40'000), static_cast<char>(rng.below(3)));
    }
  }

  const ScratchDirectory from_, to_;
  std::shared_ptr<DigestCache> source_cache_, target_cache_;
  uint64_t described_bytes_ = 0;
};

TEST_F(Mirror, AHoleIsOneEntryHoweverLong) {
  constexpr uint64_t kSize = Bytes::gib(512).count;
  from_.append("disk", "head");
  fs::resize_file(from_ / "disk", kSize);
  std::fstream(from_ / "disk").seekp(kSize / 2 + 5) << "middle";

  EXPECT_EQ(pass(Writers::kStopped).value(), 2 * kMirrorBlock);
  EXPECT_LT(described_bytes_, 1000U);
  EXPECT_EQ(fs::file_size(to_ / "disk"), kSize);
  std::string word;
  std::ifstream copy(to_ / "disk");
  std::getline(copy.seekg(kSize / 2 + 5), word, '\0');
  EXPECT_EQ(word, "middle");
}

TEST_F(Mirror, ANewHoleReplacesTheTargetsData) {
  std::ofstream(from_ / "rows") << std::string(kMirrorPiece + 7, 'x');
  ASSERT_TRUE(pass(Writers::kStopped).ok());

  fs::resize_file(from_ / "rows", 100);
  fs::resize_file(from_ / "rows", kMirrorPiece + 7);
  EXPECT_EQ(pass(Writers::kStopped).value(), kMirrorBlock);
  EXPECT_TRUE(equal());
}

TEST_F(Mirror, AllAttributesArriveButTheLabelsOfTheNode) {
  from_.append("rows", "1");
  const auto set = [&](const char* name) { return ::setxattr((from_ / "rows").c_str(), name, "y", 1, 0) == 0; };
  const auto has = [&](const char* name) { return ::getxattr((to_ / "rows").c_str(), name, nullptr, 0) == 1; };
  if (!set("trusted.overlay.opaque") || !set("security.NTACL")) GTEST_SKIP() << "these attributes need root";
  const bool labelled = set("security.SMACK64EXEC");

  ASSERT_TRUE(pass(Writers::kStopped).ok());
  EXPECT_TRUE(has("trusted.overlay.opaque"));
  EXPECT_TRUE(has("security.NTACL"));
  EXPECT_FALSE(labelled && has("security.SMACK64EXEC"));
}

TEST_F(Mirror, SendsOnlyTheBlockThatChangedWithoutANewSizeOrTime) {
  from_.append("rows", std::string(3 * kMirrorPiece, 'x'));
  fs::resize_file(from_ / "rows", kMirrorWindow + 5);
  ASSERT_EQ(::mkfifo((from_ / "fifo").c_str(), 0640), 0);
  EXPECT_EQ(pass(Writers::kRunning).value(), 3 * kMirrorPiece);

  const auto time = fs::last_write_time(from_ / "rows");
  std::fstream(from_ / "rows").seekp(2'000'000) << 'y';
  fs::last_write_time(from_ / "rows", time);
  EXPECT_FALSE(equal());
  EXPECT_EQ(pass(Writers::kStopped).value(), kMirrorBlock);
  EXPECT_TRUE(equal());
}

TEST_F(Mirror, TheLastPassMendsWhateverAWriterDidToTheFirst) {
  if (::geteuid() != 0) GTEST_SKIP() << "entering a folder of any mode needs root";
  SeededRng rng(3);
  const auto write = [&] {
    for (int change = 0; change < 8; ++change) change_at_random(rng);
  };
  for (int round = 0; round < 100; ++round) {
    const auto first = pass(Writers::kRunning, write);
    ASSERT_TRUE(first.ok()) << round << ": " << first.error().message();
    const auto last = pass(Writers::kStopped);
    ASSERT_TRUE(last.ok()) << round << ": " << last.error().message();
    ASSERT_TRUE(equal()) << round;
  }
}

TEST_F(Mirror, TheLastPassNoticesAWriter) {
  from_.append("rows", "0");
  int version = 0;
  EXPECT_EQ(pass(Writers::kStopped, [&] { std::fstream(from_ / "rows") << ++version; }).error().code(), Code::kCorrupt);
}

TEST_F(Mirror, TheTargetRefusesTooMuchAGapAndPathsThatLeadOut) {
  EXPECT_EQ(MirrorTarget::begin(to_.path(), Writers::kRunning, {UINT64_MAX}, 0).error().code(), Code::kExhausted);

  const auto compare = [&](const std::string& path, uint64_t number) {
    schema::MirrorBatch batch;
    batch.set_number(number);
    schema::MirroredFile& link = *batch.add_files();
    link.set_path("link");
    link.set_mode(S_IFLNK);
    link.set_link(from_.path());
    schema::MirroredFile& file = *batch.add_files();
    file.set_path(path);
    file.set_mode(S_IFREG);
    return MirrorTarget::begin(to_.path(), Writers::kStopped, {}, 0).value().compare(batch);
  };
  EXPECT_TRUE(compare("plain", 0).ok());
  EXPECT_EQ(compare("plain", 1).error().code(), Code::kUnavailable);
  EXPECT_EQ(compare("a/../file", 0).error().code(), Code::kCorrupt);
  EXPECT_EQ(compare("link/file", 0).error().code(), Code::kDenied);
  EXPECT_TRUE(fs::is_empty(from_.path()));
}

class CachedMirror : public Mirror {
 protected:
  CachedMirror() {
    source_cache_ = std::make_shared<DigestCache>(caches_ / "source");
    target_cache_ = std::make_shared<DigestCache>(caches_ / "target");
  }

  // Waits until all change times are past.
  static void await_tick() {
    timespec began{}, tick{};
    ::clock_gettime(CLOCK_REALTIME, &began);
    while (std::pair(tick.tv_sec, tick.tv_nsec) <= std::pair(began.tv_sec, began.tv_nsec))
      ::clock_gettime(CLOCK_REALTIME_COARSE, &tick);
  }

  void fill_caches() {
    from_.append("photo", std::string(kPhoto, 'x'));
    from_.append("rows", "1");
    ASSERT_TRUE(pass(Writers::kStopped).ok());
    await_tick();
    ASSERT_TRUE(pass(Writers::kStopped).ok());
  }

  static constexpr uint64_t kPhoto = 2 * kMirrorPiece + 5;
  const ScratchDirectory caches_;
};

TEST_F(CachedMirror, ReadsOnlyTheFilesThatHaveChanged) {
  fill_caches();
  from_.append("rows", "2");
  EXPECT_EQ(pass(Writers::kStopped).value(), 2U);
  EXPECT_EQ(source_cache_->read_bytes(), 2U);
  EXPECT_EQ(target_cache_->read_bytes(), 2U);
  EXPECT_TRUE(equal());
}

TEST_F(CachedMirror, NoticesAWriteThatKeepsSizeAndTimeAtEitherEnd) {
  fill_caches();
  for (const std::string& path : {to_ / "photo", from_ / "photo"}) {
    const auto time = fs::last_write_time(path);
    std::fstream(path).seekp(2'000'000) << 'y';
    fs::last_write_time(path, time);
    await_tick();
    EXPECT_EQ(pass(Writers::kStopped).value(), kMirrorBlock);
    EXPECT_TRUE(equal());
  }
}

TEST_F(CachedMirror, ADamagedCacheCostsOnlyReads) {
  fill_caches();
  std::fstream(caches_ / "source") << "damage";
  fs::remove(caches_ / "target");
  EXPECT_EQ(pass(Writers::kStopped).value(), 0U);
  EXPECT_EQ(source_cache_->read_bytes(), kMirrorPiece);
  EXPECT_EQ(target_cache_->read_bytes(), kPhoto);  // A small file's digest is kept in memory.
}

TEST_F(CachedMirror, ReadsEverythingAgainAPartAtATime) {
  fill_caches();
  uint64_t read = 0;
  for (int round = 0; round < 1000; ++round) {
    ASSERT_TRUE(pass(Writers::kStopped).ok());
    ASSERT_LE(target_cache_->read_bytes(), kMirrorPiece);
    read += target_cache_->read_bytes();
  }
  EXPECT_EQ(read, kPhoto + 1);
}

TEST_F(CachedMirror, FollowsAnyChangesAlsoIfOneEndHasNoCache) {
  if (::geteuid() != 0) GTEST_SKIP() << "entering a folder of any mode needs root";
  SeededRng rng(5);
  const std::shared_ptr<DigestCache> source = source_cache_, target = target_cache_;
  for (int round = 0; round < 200; ++round) {
    for (uint64_t changes = rng.below(5); changes > 0; --changes) change_at_random(rng);
    if (rng.chance(1, 3)) await_tick();
    source_cache_ = rng.chance(1, 5) ? nullptr : source;
    target_cache_ = rng.chance(1, 5) ? nullptr : target;
    ASSERT_TRUE(pass(Writers::kStopped).ok()) << round;
    ASSERT_TRUE(equal()) << round;
  }
}

}  // namespace
}  // namespace steppe::volumes
