#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/volumes/seeds/delivery.h"
#include "agent/volumes/seeds/local_seed.h"
#include "init/sys/kernel/process.h"
#include "tests/support/scratch_directory.h"

namespace steppe::seeds {
namespace {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;

// The owner has "own", which is bound as "volume/files".
class Seeds : public testing::Test {
 protected:
  Seeds() { fs::create_directories(disk_ / "volume"); }

  void put(const std::string& path, const std::string& text) {
    if (fs::is_regular_file(disk_ / path)) fs::resize_file(disk_ / path, 0);
    disk_.append(path, text);
  }
  std::string kept(const std::string& path) { return disk_.read("volume/files/" + path); }
  fs::perms mode_of(const std::string& path) { return fs::status(disk_ / ("volume/files/" + path)).permissions(); }

  Result<> send(OnConflict on_conflict = OnConflict::kStop) {
    STEPPE_TRY(sent_, LocalSeed::scan(options_, sent_.seed));
    sent_.seed.on_conflict = on_conflict;
    ++round_;
    for (const auto& [digest, pieces] : sent_.new_packs) {
      STEPPE_TRY(packs_[digest], kernel::memory_file("pack"));
      STEPPE_TRY_VOID(sent_.write_pack(digest, packs_[digest]));
    }
    return {};
  }

  Delivery delivery() { return {*kernel::Beneath::at(disk_ / "volume"), "files", std::to_string(round_)}; }

  Result<> stage(Delivery& node, size_t most = SIZE_MAX) {
    STEPPE_TRY(const Seed seed, Seed::parse(sent_.seed.text()));
    STEPPE_TRY(fetched_, node.begin(seed));
    fetched_.resize(std::min(most, fetched_.size()));
    for (const size_t i : fetched_) STEPPE_TRY_VOID(node.take_pack(i, packs_.at(seed.packs[i].digest)));
    return {};
  }

  // Each returns the conflict or the error.
  std::string deliver() {
    Delivery node = delivery();
    if (const Result<> staged = stage(node); !staged.ok()) return staged.error().message();
    const Result<std::string> done = node.finish();
    return done.ok() ? *done : done.error().message();
  }
  std::string up(OnConflict on_conflict = OnConflict::kStop) {
    const Result<> sent = send(on_conflict);
    return sent.ok() ? deliver() : sent.error().message();
  }

  void make_conflict() {
    put("own/a", "first");
    ASSERT_EQ(up(), "");
    put("volume/files/a", "their");
    put("own/a", "mine");
    put("own/b", "new");
    ASSERT_THAT(up(), HasSubstr("have changed a"));
  }

  ScratchDirectory disk_;
  ScanOptions options_{.path = disk_ / "own", .origin = "laptop", .pack_bytes = 4};
  LocalSeed sent_;
  std::map<std::string, kernel::Fd> packs_;
  std::vector<size_t> fetched_;
  int round_ = 0;
};

TEST_F(Seeds, OnlyTheOwnersChangesTravel) {
  for (const char* name : {"own/edited", "own/deep/written", "own/removed", "own/odd \n\xff"}) put(name, "first");
  ASSERT_EQ(up(), "");
  put("volume/files/deep/written", "rows");
  fs::remove(disk_ / "volume/files/removed");
  put("own/edited", "later");

  ASSERT_EQ(up(), "");
  EXPECT_EQ(sent_.new_bytes, 5);
  EXPECT_EQ(kept("edited") + kept("deep/written") + kept("removed") + kept("odd \n\xff"), "laterrowsfirst");
}

TEST_F(Seeds, OneConflictStopsAllUntilItIsOverwritten) {
  make_conflict();
  EXPECT_EQ(kept("a") + kept("b"), "their");
  EXPECT_THAT(delivery().outcome()->value_or(""), HasSubstr("conflict"));

  ASSERT_EQ(up(OnConflict::kOverwrite), "");
  EXPECT_EQ(kept("a") + kept("b"), "minenew");
  const std::string id = fs::directory_iterator(disk_ / "volume/.steppe/replaced")->path().filename();
  EXPECT_EQ(disk_.read("volume/.steppe/replaced/" + id + "/files/a"), "their");
}

TEST_F(Seeds, KeepingDropsAllChangesAndLetsLaterOnesPass) {
  make_conflict();
  ASSERT_EQ(up(OnConflict::kKeep), "");
  put("own/c", "later");
  ASSERT_EQ(up(), "");
  EXPECT_EQ(kept("a") + kept("b") + kept("c"), "theirlater");
}

TEST_F(Seeds, ADeletionMustBeAskedForAndSparesWhatServicesWrote) {
  for (const char* name : {"own/d/a", "own/e/b"}) put(name, "first");
  ASSERT_EQ(up(), "");
  put("volume/files/d/rows", "rows");
  fs::remove_all(disk_ / "own/d");
  ASSERT_EQ(up(), "");
  EXPECT_THAT(sent_.missing, ElementsAre("d", "d/a"));
  EXPECT_EQ(kept("d/a"), "first");

  options_.deletes = true;
  ASSERT_EQ(up(), "");
  EXPECT_EQ(kept("d/a") + kept("d/rows"), "rows");
  put("volume/files/e/b", "rows");
  fs::remove_all(disk_ / "own/e");
  EXPECT_THAT(up(), HasSubstr("have changed e/b"));
}

TEST_F(Seeds, AFileReplacesOnlyAnEmptyDirectory) {
  fs::create_directories(disk_ / "volume/files/empty");
  put("own/empty", "file");
  put("own/d/a", "first");
  ASSERT_EQ(up(), "");
  EXPECT_EQ(kept("empty"), "file");
  fs::remove_all(disk_ / "own/d");
  put("own/d", "file");
  EXPECT_THAT(up(), HasSubstr("have changed d"));
}

TEST_F(Seeds, NoLinkOfAServiceIsFollowed) {
  for (const char* name : {"own/d/a", "own/b", "outside/a"}) put(name, "first");
  ASSERT_EQ(up(), "");
  for (const char* name : {"volume/files/d", "volume/files/b"}) fs::remove_all(disk_ / name);
  fs::create_symlink(disk_ / "outside", disk_ / "volume/files/d");
  fs::create_symlink("../../outside/a", disk_ / "volume/files/b");
  for (const char* name : {"own/d/a", "own/b"}) put(name, "later");

  EXPECT_THAT(up(), HasSubstr("have changed b, d, d/a"));
  ASSERT_EQ(up(OnConflict::kOverwrite), "");
  EXPECT_EQ(disk_.read("outside/a") + kept("d/a") + kept("b"), "firstlaterlater");
}

TEST_F(Seeds, ModesCountOnlyAtTheOriginAndYieldToAServices) {
  put("own/a", "first");
  ASSERT_EQ(up(), "");
  fs::permissions(disk_ / "own/a", fs::perms{0640});
  ASSERT_EQ(up(), "");
  EXPECT_EQ(mode_of("a"), fs::perms{0640});

  options_.origin = "pipeline";
  fs::permissions(disk_ / "own/a", fs::perms{0666});
  ASSERT_EQ(up(), "");
  EXPECT_EQ(sent_.changed, 0);

  fs::permissions(disk_ / "volume/files/a", fs::perms{0600});
  put("own/a", "later");
  ASSERT_EQ(up(), "");
  EXPECT_EQ(mode_of("a"), fs::perms{0600});
}

TEST_F(Seeds, ANewNodeNeedsOnlyTheLastSeed) {
  put("own/a", "0123456789");
  put("own/b", std::string("ab\0\0\0\0\0", 7));
  ASSERT_TRUE(send().ok());
  put("own/a", "x");
  fs::remove(disk_ / "own/b");
  ASSERT_EQ(up(), "");
  EXPECT_EQ(kept("a") + kept("b"), std::string("xab\0\0\0\0\0", 8));
  EXPECT_EQ(sent_.seed.packed_bytes(), 10);
}

TEST_F(Seeds, AnInterruptedDeliveryResumesAndShowsNothingBefore) {
  put("own", "0123456789");
  ASSERT_TRUE(send().ok());
  Delivery first = delivery();
  ASSERT_TRUE(stage(first, 2).ok());
  EXPECT_FALSE(fs::exists(disk_ / "volume/files"));
  ASSERT_EQ(deliver(), "");
  EXPECT_THAT(fetched_, ElementsAre(2));

  // The power fails after the files are in place.
  fs::remove_all(disk_ / "volume/.steppe");
  ASSERT_EQ(deliver(), "");
  EXPECT_THAT(fetched_, ElementsAre());
  EXPECT_EQ(disk_.read("volume/files"), "0123456789");
}

TEST_F(Seeds, NeitherHalfAFileNorALateWriteIsOverlooked) {
  put("own/a", "0123456789");
  ASSERT_TRUE(send().ok());
  Delivery node = delivery();
  ASSERT_TRUE(stage(node, 1).ok());
  EXPECT_THAT(node.finish().error().message(), HasSubstr("has not arrived whole"));

  ASSERT_TRUE(stage(node).ok());
  put("volume/files/a", "rows");
  EXPECT_THAT(*node.finish(), HasSubstr("conflict"));
}

TEST(SeedText, RefusesPathsThatLeadOutAndBrokenLines) {
  for (const char* path : {"..", "a/../../b", "/etc", "a//b"})
    EXPECT_FALSE(Seed::parse(Seed{.entries = {{path, {}}}}.text()).ok()) << path;
  for (const char* text : {"", "seed 2 s  \n", "seed 1 s  \nf 1", "seed 1 s  \n\n"})
    EXPECT_FALSE(Seed::parse(text).ok());
}

TEST(SeedText, ReadsTheStoredForm) {
  const Result<std::string> text = kernel::Beneath::at("tests/data")->read("seed-1.txt", Bytes::kib(4));
  const Result<Seed> seed = Seed::parse(*text);
  ASSERT_TRUE(seed.ok());
  EXPECT_EQ(seed->entries.at("key").access, (Access{0600, 33, 44}));
  EXPECT_EQ(seed->entries.at("link").content, "key");
  EXPECT_EQ(seed->text(), *text);
}

}  // namespace
}  // namespace steppe::seeds
