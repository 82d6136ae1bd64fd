#include "agent/os/rollout/sources.h"

#include <gmock/gmock.h>

#include <format>

namespace steppe::rollout {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

Member member_at(std::string_view ip, Phase phase) {
  Member member{.phase = phase};
  member.row.set_address(std::format("{}:1", ip));
  member.row.set_neighbourhood(neighbourhood_of("dc1", member.row.address()));
  return member;
}

TEST(Sources, NeighboursShareDatacenterAndSubnet) {
  EXPECT_EQ(neighbourhood_of("a", "192.0.2.1:4649"), neighbourhood_of("a", "192.0.2.254:4649"));
  EXPECT_NE(neighbourhood_of("a", "192.0.2.1:4649"), neighbourhood_of("a", "192.0.3.1:4649"));
  EXPECT_NE(neighbourhood_of("a", "192.0.2.1:4649"), neighbourhood_of("b", "192.0.2.1:4649"));
  EXPECT_EQ(neighbourhood_of("a", "[2001:db8::1]:4649"), neighbourhood_of("a", "[2001:db8:0:0:5::]:4649"));
  EXPECT_NE(neighbourhood_of("a", "[2001:db8::1]:4649"), neighbourhood_of("a", "[2001:db8:0:1::1]:4649"));
  for (const char* none : {"", "example.org:4649", "unix:/run/a"}) EXPECT_EQ(neighbourhood_of("a", none), "") << none;
}

TEST(Sources, OnlyTheFirstOfANeighbourhoodAsksTheServers) {
  std::vector<Member> members;
  members.reserve(7);
  for (int i = 0; i < 6; ++i) members.push_back(member_at(std::format("192.0.2.{}", i), Phase::kLeased));
  members.push_back(member_at("198.51.100.1", Phase::kLeased));
  Sources sources = choose_sources(members, {0, 1, 2, 3, 4, 5, 6});
  EXPECT_THAT(sources[0], IsEmpty());
  EXPECT_THAT(sources[1], ElementsAre("192.0.2.0:1"));
  EXPECT_THAT(sources[2], ElementsAre("192.0.2.0:1", "192.0.2.1:1"));
  EXPECT_THAT(sources[5], ElementsAre("192.0.2.2:1", "192.0.2.0:1", "192.0.2.4:1"));
  EXPECT_THAT(sources[6], IsEmpty());
}

TEST(Sources, AreThoseThatHaveTheFileAndStayUp) {
  const std::vector<Member> members = {member_at("192.0.2.0", Phase::kRebooting), member_at("192.0.2.1", Phase::kLost),
                                       member_at("192.0.2.2", Phase::kLeased), member_at("192.0.2.3", Phase::kDone),
                                       member_at("192.0.2.4", Phase::kPending)};
  EXPECT_THAT(choose_sources(members, {2})[2], ElementsAre("192.0.2.3:1"));
}

}  // namespace
}  // namespace steppe::rollout
