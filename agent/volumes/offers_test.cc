#include "agent/volumes/offers.h"

#include <gtest/gtest.h>

#include "agent/schema/codec.h"

namespace steppe::volumes {
namespace {

TEST(Offers, EachNamespaceFindsItsOwnVolumeOfAName) {
  schema::Node node;
  ASSERT_TRUE(schema::read_json(R"({"HostVolumes": {
    "data": {"Path": "/blue", "ID": "1", "Namespace": "blue"},
    "red/data": {"Path": "/red", "ID": "2", "Namespace": "red"},
    "green/data": {"Path": "/configured"},
    "old": {"Path": "/old", "ID": "3"}}})",
                                &node)
                  .ok());
  const auto path = [](const schema::ClientHostVolumeConfig* offer) { return offer != nullptr ? offer->path() : ""; };

  EXPECT_EQ(path(find_own_offer(node, "blue", "data")), "/blue");
  EXPECT_EQ(path(find_own_offer(node, "red", "data")), "/red");
  EXPECT_EQ(path(find_own_offer(node, "green", "data")), "");
  EXPECT_EQ(path(find_offer(node, "green", "data")), "/blue");
  EXPECT_EQ(path(find_offer(node, "red", "red/data")), "");
  EXPECT_EQ(path(find_own_offer(node, "red", "green/data")), "/configured");
  EXPECT_EQ(path(find_own_offer(node, "red", "old")), "/old");
}

}  // namespace
}  // namespace steppe::volumes
