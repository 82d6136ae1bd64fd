#include "agent/cluster/enrollment/succession.h"

#include <gtest/gtest.h>

#include "agent/cluster/enrollment/server_search.h"

namespace steppe::enrollment {
namespace {

schema::ClusterAuthority authority_at(const char* id, uint64_t generation) {
  schema::ClusterAuthority authority;
  authority.set_id(id);
  authority.set_generation(generation);
  return authority;
}

TEST(Succession, ARestoreOutranksRotationsAndEarlierRestores) {
  const WallTime now{1'800'000'000'000'000'000};
  const auto rotated = authority_at("a", 40);
  const auto first = authority_at("a", generation_after_restore(1, now) + 5);
  const auto second = authority_at("a", generation_after_restore(1, now + std::chrono::seconds(1)));

  EXPECT_FALSE(succeeds(rotated, authority_at("a", 1)));
  EXPECT_TRUE(succeeds(first, rotated));
  EXPECT_TRUE(succeeds(second, first));
  EXPECT_TRUE(succeeds(authority_at("a", generation_after_restore(second.generation(), {})), second))
      << "an unset clock";
}

TEST(Succession, AMemberGoesNeitherBackNorToAStranger) {
  const auto old = authority_at("a", 3);
  const auto restored = authority_at("a", generation_after_restore(3, {}));
  EXPECT_TRUE(continues(restored, old));
  EXPECT_FALSE(continues(old, restored));

  auto other = authority_at("b", 1);
  EXPECT_FALSE(continues(other, old));
  other.add_restored_from("a");
  EXPECT_TRUE(continues(other, old));
}

TEST(Succession, AMovedServerKeepsItsPorts) {
  schema::ClusterServers advertised;
  advertised.add_http("10.0.0.1:4646");
  advertised.add_rpc("10.0.0.1:4647");
  advertised.add_http("10.0.0.2:8000");
  advertised.add_rpc("10.0.0.2:9000");

  EXPECT_EQ(rpc_address_beside({.ip = "10.0.0.7", .port = 8000}, advertised), "10.0.0.7:9000");
  EXPECT_EQ(rpc_address_beside({.ip = "fd00::7", .port = 4646}, advertised), "[fd00::7]:4647");
}

}  // namespace
}  // namespace steppe::enrollment
