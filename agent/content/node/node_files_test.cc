#include "agent/content/node/node_files.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "agent/lib/content_names/content_names.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {
namespace {

class NodeFilesTest : public testing::Test {
 protected:
  NodeFilesTest() { EXPECT_NE(::mkdtemp(root_.data()), nullptr); }
  ~NodeFilesTest() override { std::filesystem::remove_all(root_); }

  // Stores a file of one letter that was used so many hours ago, and returns its digest.
  std::string store(char letter, int hours) {
    const std::string bytes(kSmallestForDelta, letter), digest = "sha256:" + hex(upgrade::sha256(as_bytes(bytes)));
    EXPECT_TRUE(files().write(digest, 0, bytes.size(), as_bytes(bytes)).ok());
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root_)) {
      if (entry.path().filename() == digits_of(digest))
        std::filesystem::last_write_time(entry, entry.last_write_time() - std::chrono::hours(hours));
    }
    return digest;
  }
  NodeFiles files() const { return {root_, "default"}; }
  static WallTime now() {
    return {std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count()};
  }

  std::string root_ = testing::TempDir() + "content-XXXXXX";
};

TEST_F(NodeFilesTest, AnotherNamespaceGetsNothing) {
  const std::string digest = store('a', 0);
  EXPECT_TRUE(files().open(digest, NodeFiles::Forms::kAny));
  EXPECT_FALSE(NodeFiles(root_, "team").open(digest, NodeFiles::Forms::kAny));
}

TEST_F(NodeFilesTest, TheFilesThatWereUsedLongestAgoGoFirst) {
  const std::string a = store('a', 4), b = store('b', 3), c = store('c', 2), d = store('d', 1);
  ASSERT_TRUE(files().open(a, NodeFiles::Forms::kOriginal));

  trim_node_files(root_, 2 * kSmallestForDelta, {digits_of(b)}, now());
  EXPECT_EQ(files().bases(NodeFiles::Forms::kAny), (std::vector{a, d, b})) << c;
  trim_node_files(root_, 0, {}, now());
  EXPECT_EQ(files().bases(NodeFiles::Forms::kAny), std::vector{a});
}

}  // namespace
}  // namespace steppe::content
