// tests/integration/data/tree_sync_xfs.sh runs these, with TMPDIR on XFS.
#include "agent/volumes/moment/shared_extents.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <filesystem>
#include <random>

namespace steppe::volumes {
namespace {

class XfsExtents : public testing::Test {
 protected:
  static constexpr off_t kBlock = 4096;

  static kernel::Fd new_file() {
    const kernel::Beneath folder = kernel::Beneath::at(std::filesystem::temp_directory_path().string()).value();
    return folder.open(".", O_TMPFILE | O_RDWR, 0600).value();
  }

  static std::string content(const kernel::Fd& file) {
    std::string text(static_cast<size_t>(::lseek(file.get(), 0, SEEK_END)), '\0');
    EXPECT_EQ(::pread(file.get(), text.data(), text.size(), 0), std::ssize(text));
    return text;
  }

  off_t below(off_t limit) { return std::uniform_int_distribution<off_t>(0, limit - 1)(random_); }

  void write(off_t offset, off_t length) {
    const std::string text(static_cast<size_t>(length), static_cast<char>(1 + below(100)));
    ASSERT_EQ(::pwrite(source_.get(), text.data(), text.size(), offset), length);
  }

  size_t relink() {
    const size_t ranges = relink_changed_extents(source_, target_, "rows", {}).value().value();
    EXPECT_TRUE(content(source_) == content(target_));
    return ranges;
  }

  std::mt19937 random_{1};
  const kernel::Fd source_ = new_file(), target_ = new_file();
};

TEST_F(XfsExtents, DISABLED_OnlyChangedOnesAreCloned) {
  write(0, 4000 * kBlock);
  EXPECT_EQ(relink(), 1U);
  for (off_t block = 0; block < 4000; block += 2) write(block * kBlock, 1);
  relink();

  write(3000 * kBlock, 1);
  EXPECT_EQ(relink(), 2U);
  EXPECT_EQ(relink(), 1U);
}

TEST_F(XfsExtents, DISABLED_ACloneFollowsAnyChange) {
  constexpr off_t kSize = 200 * kBlock;
  auto* mapped = static_cast<char*>(::mmap(nullptr, kSize, PROT_READ | PROT_WRITE, MAP_SHARED, source_.get(), 0));
  ASSERT_NE(mapped, MAP_FAILED);

  for (int step = 0; step < 3000 && !HasFailure(); ++step) {
    SCOPED_TRACE(step);
    const off_t offset = below(2) == 0 ? below(kSize) : below(200) * kBlock, length = 1 + below(20 * kBlock);
    switch (below(10)) {
      case 0: EXPECT_EQ(::ftruncate(source_.get(), offset), 0); break;
      case 1:
        EXPECT_EQ(::fallocate(source_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length), 0);
        break;
      case 2: EXPECT_EQ(::fallocate(source_.get(), FALLOC_FL_ZERO_RANGE, offset, length), 0); break;
      case 3:
      case 4:
        if (offset < ::lseek(source_.get(), 0, SEEK_END)) mapped[offset] = static_cast<char>(step);
        break;
      default: write(offset, length);
    }
    if (below(3) == 0) relink();
  }
  ::munmap(mapped, kSize);
}

}  // namespace
}  // namespace steppe::volumes
