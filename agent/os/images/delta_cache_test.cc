#include "agent/os/images/delta_cache.h"

#include <gtest/gtest.h>

#include "agent/os/images/downloads.h"
#include "init/sys/kernel/test_tree.h"
#include "init/upgrade/sha256.h"

namespace steppe::images {
namespace {

class DeltaCacheTest : public testing::Test {
 protected:
  std::string publish(size_t number) {
    const std::string bytes = std::string(5000, 'x') + std::to_string(number);
    std::string digest = hex(upgrade::sha256(as_bytes(bytes)));
    EXPECT_TRUE(store_.write(digest, 0, bytes.size(), as_bytes(bytes)).ok());
    return digest;
  }
  endpoint::Outcome<schema::ImageReadReply> read(const std::string& base) {
    schema::ImageReadRequest request;
    request.set_digest(publish(0));
    request.set_most(1000);
    return cache_.read(base, request);
  }
  size_t files() const { return kernel::Beneath::at(tree_.at("server/images/deltas"))->list("")->size(); }

  kernel::TestTree tree_;
  Store store_{tree_.at("server/images"), Store::Keeps::kAll};
  DeltaCache cache_{store_, tree_.at("server/images/deltas")};
};

TEST_F(DeltaCacheTest, ADeltaGoesWithItsBaseAndComesBackTheSame) {
  const schema::ImageReadReply first = read(publish(1)).value();
  EXPECT_EQ(first.delta().digest(), hex(upgrade::sha256(as_bytes(first.data()))));
  EXPECT_EQ(files(), 1U);

  cache_.keep_only({publish(0)});
  EXPECT_EQ(files(), 0U);
  EXPECT_EQ(read(publish(1))->data(), first.data());
  EXPECT_EQ(read(std::string(64, 'a')).error().http_status(), 404);
}

TEST_F(DeltaCacheTest, IsBounded) {
  for (size_t i = 1; i <= DeltaCache::kMostDeltas + 2; ++i) ASSERT_TRUE(read(publish(i))->has_delta());
  EXPECT_EQ(files(), DeltaCache::kMostDeltas);
}

TEST_F(DeltaCacheTest, ARebuiltFileWithAnotherDigestIsNeitherKeptNorPassedOn) {
  Downloads downloads(tree_.at("machine"));
  const Downloads::File file{Downloads::Kind::kImage, hex(upgrade::sha256(as_bytes("right"))), 5};

  std::ofstream(downloads.begin_rebuild(file).value()) << "wrong";
  EXPECT_EQ(downloads.read_so_far(file.digest, 0, 5), "");
  EXPECT_EQ(downloads.finish_rebuild(file).error().http_status(), 400);
  EXPECT_TRUE(downloads.list(file.kind).empty());

  std::ofstream(downloads.begin_rebuild(file).value()) << "right";
  EXPECT_TRUE(downloads.finish_rebuild(file).ok());
  EXPECT_EQ(downloads.read_so_far(file.digest, 0, 5), "right");
}

}  // namespace
}  // namespace steppe::images
