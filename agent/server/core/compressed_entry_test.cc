#include "agent/server/core/compressed_entry.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "agent/server/test_cluster.h"
#include "agent/state/persist.h"
#include "agent/state/writer.h"
#include "init/io/path_file.h"

namespace steppe::server {
namespace {

constexpr uint64_t kFixtureDigest = 7111586997525687362U;

bool is_compressed(const std::string& entry) { return load_le<uint32_t>(entry.data()) == kCompressedEntryFormat; }

// Places fifty allocs, and updates them in place.
void place_fifty(TestCluster& cluster) {
  for (int i = 0; i < 5; ++i) cluster.add_node();

  schema::Job job = test_job("web", 50);
  for (const int priority : {50, 60}) {
    job.set_priority(priority);
    cluster.call<endpoint::Method::kJobRegister>(registration(job));
    cluster.settle();
  }
}

TEST(DenseLog, PlansAreCompressedAndKeepTheirScores) {
  TestCluster cluster;
  place_fifty(cluster);

  EXPECT_EQ(std::ranges::count_if(cluster.log.entries, is_compressed), 2);
  ASSERT_EQ(cluster.snapshot().alloc_count(), 50U);
  for (const schema::Allocation& alloc : cluster.allocs("web"))
    EXPECT_TRUE(alloc.metrics().score_meta_data(0).scores().contains("binpack"));
}

TEST(DenseLog, OneOfVersionFourIsRead) {
  TestCluster cluster;
  cluster.run(cluster.server->revoke());
  cluster.server->store().install(std::make_unique<state::Writer>(state::Writer::Start::kBuiltInPools));
  std::ifstream file("tests/data/log-4.hex");
  uint64_t index = 0;
  for (std::string line; file >> line;) ASSERT_TRUE(cluster.server->apply(++index, as_bytes(unhex(line).value())).ok());

  EXPECT_EQ(cluster.snapshot().digest(), kFixtureDigest);
  ASSERT_EQ(cluster.snapshot().alloc_count(), 50U);
  EXPECT_TRUE(cluster.allocs("web").at(0).metrics().score_meta_data(0).scores().contains("binpack"));
}

TEST(DenseLog, ASnapshotOfVersionFourIsRead) {
  state::PersistReader reader;
  ASSERT_TRUE(reader.feed(as_bytes(io::read_path("tests/data/state-4", Bytes::mib(1)).value())).ok());
  state::Store store;
  store.install(reader.finish().value());

  EXPECT_EQ(store.snapshot().digest(), kFixtureDigest);
  EXPECT_EQ(store.snapshot().alloc_count(), 50U);
}

TEST(CompressedEntry, WhatDoesNotShrinkStaysAndWhatIsCutOrTooLargeIsRefused) {
  SeededRng rng(3);
  std::string noise(50'000, '\0');
  for (char& byte : noise) byte = static_cast<char>(rng.next());
  EXPECT_EQ(compress_entry(noise), noise);

  const std::string plain = noise.substr(0, 500) + std::string(50'000, 'x'), entry = compress_entry(plain);
  EXPECT_EQ(command_of_compressed(as_bytes(entry)).value(), plain.substr(kEntryHeader));
  for (size_t size = kEntryHeader; size < entry.size(); ++size)
    ASSERT_FALSE(command_of_compressed(as_bytes(entry).first(size)).ok()) << size;
  EXPECT_FALSE(command_of_compressed(as_bytes(compress_entry(std::string(2 * kMaxCommand.count, 'x')))).ok());
}

}  // namespace
}  // namespace steppe::server
