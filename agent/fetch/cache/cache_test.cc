// tests/integration/containers/large_artifacts.sh shows the same with tasks.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "agent/fetch/cache/artifact_cache.h"
#include "agent/fetch/cache/artifact_view.h"
#include "agent/fetch/cache/tree_copy.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

namespace fs = std::filesystem;
using kernel::Beneath;

constexpr uint64_t kMebibyte = 1 << 20;

// The node's directory of allocations is a disk of 20 MiB, and has the allocation "a" with the task "t".
class CacheTest : public testing::Test {
 protected:
  void SetUp() override {
    if (::unshare(CLONE_NEWNS) != 0) GTEST_SKIP() << "a mount namespace needs root";
    ASSERT_EQ(::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr), 0);
    ASSERT_NE(::mkdtemp(path_.data()), nullptr);
    ASSERT_EQ(::mount("tmpfs", path_.c_str(), "tmpfs", 0, "size=20m"), 0);

    local_ = path_ + "/a/t/local";
    fs::create_directories(local_);
    allocs_ = std::make_unique<Beneath>(Beneath::at(path_).value());
    cache_ = std::make_unique<ArtifactCache>(path_);
  }

  void TearDown() override {
    if (::umount2(path_.c_str(), MNT_DETACH) == 0) fs::remove(path_);
  }

  KeptArtifact entry(const std::string& key) const { return cache_->open(key).value(); }

  void keep(const std::string& key, const std::string& content) {
    ASSERT_TRUE(allocs_->write("new", as_bytes(content), 0600).ok());
    ASSERT_TRUE(entry(key).keep_file(allocs_->open_file("new").value(), "note", {}).ok());
    fs::remove(path_ + "/new");

    // Each is used later than the one before.
    const timespec used[] = {{++clock_, 0}, {clock_, 0}};
    for (const char* suffix : {".whole", ".note"})
      ASSERT_EQ(::utimensat(allocs_->fd(), (".artifacts/" + key + suffix).c_str(), used, 0), 0);
  }

  void keep_tree(const std::string& key, const std::map<std::string, std::string>& files) const {
    const Beneath scratch = entry(key).empty_scratch().value();
    for (const auto& [name, content] : files) {
      fs::create_directories(fs::path(scratch.name() + "/files/" + name).parent_path());
      ASSERT_TRUE(scratch.write("files/" + name, as_bytes(content), 0644).ok());
    }
    ASSERT_TRUE(entry(key).keep_tree("x", {}).ok());
  }

  // A capital letter stands for a tree.
  std::string left() const {
    std::string keys;
    for (const char key : {'a', 'b', 'c', 'd'}) {
      if (entry({key}).find_file()) keys += key;
      if (entry({key}).find_tree("x")) keys += static_cast<char>(key - 'a' + 'A');
    }
    return keys;
  }

  std::string left_on_short_disk(const ArtifactCache::Instances& instances) const {
    EXPECT_TRUE(cache_->collect(instances, -1, {}).ok());
    return left();
  }

  ArtifactView view() const { return {*allocs_, ArtifactView::id_of_local("a", "t")}; }

  void add_to_view(const std::string& key) const {
    const std::optional<KeptArtifact::Tree> tree = entry(key).find_tree("x");
    if (!tree) FAIL() << "no tree";
    const Beneath lower = view().add(tree->record, "local").value();
    ASSERT_TRUE(link_tree(tree->files, lower, allocs_->sub("a/t/local").value(), {}).ok());
  }

  void show_and_change() const {
    keep_tree("a",
              {{"kept", "kept"}, {"written", "old"}, {"deleted", "x"}, {"dir/moved", std::string(kMebibyte, 'm')}});
    add_to_view("a");
    ASSERT_TRUE(view().show({}).ok());

    std::ofstream(local_ + "/written") << "new";
    std::ofstream(local_ + "/own") << "own";
    fs::remove(local_ + "/deleted");
    fs::permissions(local_ + "/dir/moved", fs::perms(0600));
    fs::rename(local_ + "/dir", local_ + "/renamed");
  }

  // Has "NAME=START" for each file.
  static std::string files_in(const std::string& directory) {
    std::map<std::string, std::string> files;
    for (const auto& file : fs::recursive_directory_iterator(directory)) {
      if (!file.is_directory()) std::ifstream(file.path()) >> files[file.path().lexically_relative(directory)];
    }
    std::string text;
    for (const auto& [name, content] : files) text += name + "=" + content.substr(0, 4) + " ";
    return text;
  }

  std::string path_ = fs::temp_directory_path() / "steppe-cache-XXXXXX", local_;
  std::unique_ptr<Beneath> allocs_;
  std::unique_ptr<ArtifactCache> cache_;
  time_t clock_ = 4'000'000'000;
};

constexpr const char* kChangedView = "kept=kept own=own renamed/moved=mmmm written=new ";

TEST_F(CacheTest, OnlyTheFileThatWasVerifiedHasARecord) {
  const auto is_verified = [&] { return entry("a").find_file().value_or(KeptArtifact::File()).record.valid(); };
  keep("a", "content");
  EXPECT_TRUE(is_verified());

  fs::resize_file(path_ + "/.artifacts/a", 3);
  EXPECT_FALSE(is_verified());

  keep("a", "content");
  std::ofstream(path_ + "/.artifacts/a.note") << "of another file";
  EXPECT_FALSE(is_verified());

  keep("a", "content");
  fs::resize_file(path_ + "/.artifacts/a.whole", 0);
  EXPECT_FALSE(is_verified());
}

TEST_F(CacheTest, ATreeOfVersion1Opens) {
  fs::create_directories(path_ + "/.artifacts/a.tree-x/files");
  EXPECT_EQ(left(), "");

  fs::copy_file("tests/data/artifacts-1/tree-record", path_ + "/.artifacts/a.tree-x/record");
  const std::optional<KeptArtifact::Tree> tree = entry("a").find_tree("x");
  EXPECT_TRUE(tree && tree->size == 7 && tree->left_out.size() == 1);
}

TEST_F(CacheTest, EachTicketServesOnce) {
  const KeptArtifact::User first{"web", 2, "first"}, second{"web", 2, "second"};
  ASSERT_TRUE(entry("a").add_ticket(first).ok());
  ASSERT_TRUE(entry("a").add_ticket(second).ok());
  EXPECT_FALSE(entry("a").has_ticket({"web", 3, "first"}));

  ASSERT_TRUE(entry("a").remove_ticket(first).ok());
  EXPECT_FALSE(entry("a").has_ticket(first));
  EXPECT_TRUE(entry("a").has_ticket(second) && entry("a").has_any_ticket());
  ASSERT_TRUE(entry("a").remove_ticket(second).ok());
  EXPECT_FALSE(entry("a").has_any_ticket());
}

TEST_F(CacheTest, TheLastVersionThatWorkedAndTheNewestKeepTheirFiles) {
  for (const auto& [key, version] : {std::pair("a", 1U), {"b", 3U}, {"c", 5U}, {"d", 6U}}) {
    keep(key, key);
    entry(key).note_use({"web", version, ""});
  }
  EXPECT_EQ(left_on_short_disk({{"web", std::nullopt}}), "abcd");
  EXPECT_EQ(left_on_short_disk({{"web", 4}}), "bd");  // Version 4 was an update in place.
  EXPECT_EQ(left_on_short_disk({{"web", 6}}), "d");
  EXPECT_EQ(left_on_short_disk({}), "");
}

TEST_F(CacheTest, UnusedEntriesStayForAMonthWhileThereIsRoom) {
  keep("a", std::string(12 * kMebibyte, 'a'));
  const WallTime used{clock_ * 1'000'000'000};
  ASSERT_TRUE(cache_->collect({}, 80, used + std::chrono::days(29)).ok());
  EXPECT_EQ(left(), "a");
  EXPECT_EQ(cache_->evictable(), Bytes::mib(12));
  ASSERT_TRUE(cache_->collect({}, 80, used + std::chrono::days(31)).ok());
  EXPECT_EQ(left(), "");
}

TEST_F(CacheTest, RoomIsMadeStepByStepAndOnlyIfItHelps) {
  const std::string content(3 * kMebibyte, 'x');
  for (const char* key : {"b", "a", "c", "d"}) keep(key, content);
  keep_tree("c", {{"file", content}});
  entry("d").note_use({"web", 1, ""});
  const ArtifactCache::Instances running{{"web", 1}};

  EXPECT_FALSE(cache_->make_room(running, 18 * kMebibyte)->has_grown);
  EXPECT_TRUE(cache_->make_room(running, 5 * kMebibyte)->is_enough);
  EXPECT_EQ(left(), "abCd");
  EXPECT_TRUE(cache_->make_room(running, 8 * kMebibyte)->is_enough);
  EXPECT_EQ(left(), "aCd");

  const KeptArtifact being_fetched = entry("a");
  EXPECT_TRUE(cache_->make_room(running, std::nullopt)->has_grown);
  EXPECT_EQ(left(), "ad");
}

TEST_F(CacheTest, WhatAViewShowsIsNotEvictedUntilItsAllocationIsGone) {
  keep("a", "packed");
  keep_tree("a", {{"model", "model"}});
  add_to_view("a");
  EXPECT_EQ(left_on_short_disk({}), "A");

  fs::remove_all(path_ + "/a");  // as the previous release does
  EXPECT_EQ(left_on_short_disk({}), "");
}

TEST_F(CacheTest, ATaskChangesItsViewAndNotTheCache) {
  show_and_change();
  EXPECT_EQ(files_in(local_), kChangedView);
  EXPECT_EQ(files_in(path_ + "/.artifacts/a.tree-x/files"), "deleted=x dir/moved=mmmm kept=kept written=old ");
  EXPECT_EQ(allocs_->stat(".artifacts/a.tree-x/files/dir/moved")->mode, 0644U);

  const kernel::TreeUsage usage =
      kernel::tree_usage(ArtifactView::look_beneath(*allocs_, "a").value(), "a", 99).value();
  EXPECT_GT(usage.bytes.count, 0U);
  EXPECT_LT(usage.bytes.count, kMebibyte);
}

TEST_F(CacheTest, AViewReturnsAfterARebootAndIsMountedOnce) {
  show_and_change();
  ASSERT_EQ(::umount(local_.c_str()), 0);
  ASSERT_TRUE(view().mount().ok());
  ASSERT_TRUE(view().mount().ok());
  EXPECT_EQ(files_in(local_), kChangedView);

  ASSERT_TRUE(ArtifactView::remove_all(*allocs_, "a").ok());
  EXPECT_TRUE(allocs_->remove_tree("a").ok());
}

TEST_F(CacheTest, ADiscardedViewLeavesNoHollowFileAndHidesNothingOfTheNext) {
  show_and_change();
  ASSERT_TRUE(view().discard().ok());
  EXPECT_EQ(files_in(local_), "own=own written=new ");

  add_to_view("a");
  ASSERT_TRUE(view().show({}).ok());
  EXPECT_EQ(files_in(local_), "deleted=x dir/moved=mmmm kept=kept own=own written=old ");
}

TEST_F(CacheTest, ADissolvedViewIsAPlainDirectoryWithTheSameFiles) {
  show_and_change();
  ASSERT_TRUE(view().dissolve().ok());
  fs::rename(local_, path_ + "/moved");
  EXPECT_EQ(left_on_short_disk({}), "");
  EXPECT_EQ(files_in(path_ + "/moved"), kChangedView);
}

TEST_F(CacheTest, WithoutAnOverlayTheTaskGetsCopies) {
  keep_tree("a", {{"dir/model", "model"}, {"later", "old"}});
  add_to_view("a");
  std::ofstream(local_ + "/later") << "new";

  // The work directory must be on the mount of the upper one.
  ASSERT_EQ(::mount(local_.c_str(), local_.c_str(), nullptr, MS_BIND, nullptr), 0);
  ASSERT_TRUE(view().show({}).ok());
  EXPECT_EQ(files_in(local_), "dir/model=mode later=new ");
  EXPECT_EQ(fs::hard_link_count(local_ + "/dir/model"), 1U);
  EXPECT_TRUE(ArtifactView::all_of(*allocs_, "a").empty());
}

TEST_F(CacheTest, ACopyFollowsNoLinkAndTakesBackWhatItHasAdded) {
  keep_tree("a", {{"added", "x"}, {"dir/file", "x"}});
  fs::create_directory(path_ + "/a/t/secrets");
  fs::create_symlink("../secrets", local_ + "/dir");

  const Beneath from = allocs_->sub(".artifacts/a.tree-x/files").value();
  const Result<> copied = copy_tree(from, allocs_->sub("a/t/local").value(), ExistingFiles::kReplace, {});
  ASSERT_FALSE(copied.ok());
  EXPECT_EQ(copied.error().code(), Code::kDenied);
  EXPECT_EQ(files_in(path_ + "/a"), "");
}

}  // namespace
}  // namespace steppe::client
