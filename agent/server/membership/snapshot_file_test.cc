#include "agent/server/membership/snapshot_file.h"

#include <gtest/gtest.h>

#include "agent/server/test_cluster.h"
#include "agent/state/packed.h"
#include "agent/state/writer.h"
#include "init/base/rng.h"

namespace steppe::server {
namespace {

std::string file_of(const state::Snapshot& snapshot) {
  schema::SnapshotFileHead head;
  head.set_created_ns(5);
  head.set_index(snapshot.index());
  head.set_cluster_id("one");
  SnapshotFileWriter writer(head, snapshot);
  std::string out;
  for (std::string piece = writer.next(); !piece.empty(); piece = writer.next()) out += piece;
  return out;
}

// Fed in pieces of these sizes, to the last check.
Result<std::vector<std::string>> read_file(std::string_view file, Rng& rng, uint64_t longest) {
  SnapshotFileReader reader;
  std::vector<std::string> slices;
  while (!file.empty()) {
    const std::string_view piece = file.substr(0, 1 + rng.below(longest));
    file.remove_prefix(piece.size());
    STEPPE_TRY(std::vector<std::string> more, reader.feed(as_bytes(piece)));
    for (std::string& slice : more) slices.push_back(std::move(slice));
  }
  STEPPE_TRY_VOID(reader.finish());
  return slices;
}

class SnapshotFile : public testing::Test {
 protected:
  SnapshotFile() {
    for (int i = 0; i < 30; ++i)
      cluster_.call<endpoint::Method::kJobRegister>(registration(test_job(std::format("job-{}", i))));
    file_ = file_of(cluster_.snapshot());
  }
  TestCluster cluster_;
  std::string file_;
  SeededRng rng_{7};
};

TEST_F(SnapshotFile, ReadsBackInPiecesOfAnySize) {
  EXPECT_EQ(file_, file_of(cluster_.snapshot())) << "its digest is made from a first pass, and sent before a second";
  for (const uint64_t longest : {1, 20, 5000, 10'000'000}) {
    const auto slices = read_file(file_, rng_, longest);
    ASSERT_TRUE(slices.ok()) << slices.error().message();
    state::PersistReader state;
    for (const std::string& slice : *slices) ASSERT_TRUE(state.feed(as_bytes(*state::unpack_slice(slice))).ok());
    state::Store store;
    store.install(*state.finish());
    EXPECT_EQ(store.snapshot().digest(), cluster_.snapshot().digest());
  }
}

// Wherever it is cut, and whichever byte changes.
TEST_F(SnapshotFile, DamageIsAlwaysFound) {
  for (int round = 0; round < 3000; ++round) {
    std::string bad = file_;
    const auto at = static_cast<size_t>(rng_.below(bad.size()));
    switch (rng_.below(4)) {
      case 0: bad.resize(at); break;
      case 1: bad[at] = static_cast<char>(bad[at] ^ static_cast<char>(1 + rng_.below(255))); break;
      case 2: bad.erase(at, 1 + rng_.below(100)); break;
      default: bad.insert(at, std::string(1 + rng_.below(100), static_cast<char>(rng_.below(256)))); break;
    }
    if (bad == file_) continue;
    const auto slices = read_file(bad, rng_, 1 << 16);
    ASSERT_FALSE(slices.ok()) << "round " << round << ", byte " << at;
    EXPECT_TRUE(slices.error().code() == Code::kCorrupt || slices.error().code() == Code::kInvalid)
        << slices.error().message();
  }
}

TEST_F(SnapshotFile, SaysWhatIsWrong) {
  const auto why = [this](std::string_view file) { return read_file(file, rng_, 1 << 16).error().message(); };
  EXPECT_EQ(why(""), "the snapshot file is empty");
  EXPECT_TRUE(why("some text that is no snapshot at all").starts_with("this is no snapshot file of Steppe"))
      << why("some text");
  EXPECT_TRUE(why("\x1f\x8b\x08 and more of an archive").contains("as Nomad's snapshots are"));
  const std::string cut = why(std::string_view(file_).substr(0, file_.size() - 1));
  EXPECT_TRUE(cut.contains(std::format("at byte {}: it ends there", file_.size() - 1))) << cut;
  std::string twice = file_ + file_;
  EXPECT_TRUE(why(twice).contains("there are bytes after its end")) << why(twice);
}

}  // namespace
}  // namespace steppe::server
