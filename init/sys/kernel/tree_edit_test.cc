#include "init/sys/kernel/tree_edit.h"

#include <gmock/gmock.h>
#include <sys/mount.h>
#include <filesystem>
#include <fstream>

namespace steppe::kernel {
namespace {

class TreeEditTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(base_.data()), nullptr); }
  void TearDown() override {
    ::umount2((base_ + "/alloc/src").c_str(), MNT_DETACH);
    std::filesystem::remove_all(base_);
  }

  void touch(std::initializer_list<const char*> files) const {
    for (const char* file : files) {
      const std::filesystem::path path = std::filesystem::path(base_) / file;
      std::filesystem::create_directories(path.parent_path());
      std::ofstream(path) << file;
    }
  }

  Beneath tree(const std::string& name) const { return *Beneath::at(base_ + "/" + name); }

  std::string base_ = testing::TempDir() + "steppe-tree-XXXXXX";
};

TEST_F(TreeEditTest, AMergeReplacesFilesAndKeepsTheRest) {
  touch({"from/d/new", "from/same", "into/d/mine", "into/same"});
  ASSERT_TRUE(merge_tree(tree("from"), tree("into")).ok());
  EXPECT_THAT(*list_tree(tree("into"), 10), testing::UnorderedElementsAre("d", "d/mine", "d/new", "same"));
  EXPECT_EQ(*tree("into").read("same", Bytes::kib(1)), "from/same");
  EXPECT_EQ(list_tree(tree("into"), 2).error().code(), Code::kExhausted);
}

TEST_F(TreeEditTest, ADirectoryThatHoldsFilesIsNeitherReplacedNorRemoved) {
  touch({"from/d", "into/d/mine"});
  EXPECT_EQ(merge_tree(tree("from"), tree("into")).error().code(), Code::kExists);
  EXPECT_EQ(remove_entry(tree("into"), "d").error().code(), Code::kExists);
  EXPECT_TRUE(std::filesystem::exists(base_ + "/into/d/mine"));
}

TEST_F(TreeEditTest, RemovalStopsAtABindOfTheSameFileSystem) {
  touch({"photos/one", "alloc/src/.keep"});
  if (::mount((base_ + "/photos").c_str(), (base_ + "/alloc/src").c_str(), nullptr, MS_BIND, nullptr) != 0)
    GTEST_SKIP() << "this user may not mount";

  EXPECT_FALSE(tree("").remove_tree("alloc").ok());
  EXPECT_EQ(detach_mounts(tree(""), "alloc")->size(), 1u);
  EXPECT_TRUE(tree("").remove_tree("alloc").ok());
  EXPECT_TRUE(std::filesystem::exists(base_ + "/photos/one"));
}

}  // namespace
}  // namespace steppe::kernel
