#include "agent/cluster/discover/message.h"

#include <gtest/gtest.h>

#include "agent/cluster/discover/neighbours.h"
#include "init/base/rng.h"

namespace steppe::discover {
namespace {

constexpr std::string_view kType = "_steppe._tcp.local";
const io::Address kOld{.unix_path = {}, .ip = "10.0.0.7", .port = 4647};
const io::Address kNew{.unix_path = {}, .ip = "2001:db8::7", .port = 4647};

TEST(Message, WhoAsksIsUnderstood) {
  const std::string asked = question(kType, 77);
  const auto found = asks_for(as_bytes(asked), "_STEPPE._tcp.LOCAL");
  ASSERT_TRUE(found);
  EXPECT_EQ(found->id, 77);
  EXPECT_TRUE(found->wants_unicast);
  EXPECT_FALSE(asks_for(as_bytes(question(kType, 0)), kType).value_or(*found).wants_unicast);
  EXPECT_FALSE(asks_for(as_bytes(asked), "_nomad._tcp.local"));
  EXPECT_FALSE(asks_for(as_bytes(answer(kType, {"a", kOld}, 1, true)), kType)) << "an answer asks nothing";
}

TEST(Message, AnswersNameAddresses) {
  for (const io::Address& at : {kOld, kNew}) {
    for (const std::string& name :
         {std::string("server-1"), std::string("a.b.example"), std::string(200, 'x'), std::string()}) {
      EXPECT_EQ(addresses_in(as_bytes(answer(kType, {name, at}, 5, true)), kType), std::vector{at}) << name;
      EXPECT_EQ(addresses_in(as_bytes(answer(kType, {name, at}, 0, false)), kType), std::vector{at}) << name;
    }
  }
  EXPECT_TRUE(addresses_in(as_bytes(answer("_http._tcp.local", {"a", kOld}, 0, false)), kType).empty());
  EXPECT_TRUE(addresses_in(as_bytes(question(kType, 1)), kType).empty());
  const io::Address of_one_link{.unix_path = {}, .ip = "fe80::7", .port = 4647};
  EXPECT_TRUE(addresses_in(as_bytes(answer(kType, {"a", of_one_link}, 0, false)), kType).empty());
}

// Whatever comes: nothing is read beyond the packet, and what is found is an address.
TEST(Message, ChangedPacketsAreHarmless) {
  SeededRng rng(1);
  for (int round = 0; round < 20'000; ++round) {
    std::string packet = rng.chance(1, 2) ? question(kType, 1) : answer(kType, {"server-1", kOld}, 1, true);
    for (uint64_t changes = 1 + rng.below(4); changes > 0; --changes)
      packet[rng.below(packet.size())] = static_cast<char>(rng.below(256));
    packet.resize(rng.below(packet.size() + 1));
    static_cast<void>(asks_for(as_bytes(packet), kType));
    for (const io::Address& one : addresses_in(as_bytes(packet), kType)) {
      EXPECT_TRUE(io::Address::parse(one.text()).ok()) << one.text();
      EXPECT_NE(one.port, 0);
    }
  }
}

TEST(Provider, IsReadAsGoDiscoverWritesIt) {
  EXPECT_EQ(parse_provider("provider=mdns")->type, kType);
  const auto other = parse_provider("provider=mdns  service=\"_nomad._tcp\" domain=example timeout=5s v6=false");
  ASSERT_TRUE(other.ok()) << other.error().message();
  EXPECT_EQ(other->type, "_nomad._tcp.example");
  EXPECT_EQ(other->timeout, std::chrono::seconds(5));
  EXPECT_EQ(parse_provider("provider=linode tag_name=a").error().code(), Code::kUnsupported);
  for (const char* wrong : {"provider=mdns service=", "provider=mdns timeout=soon", "provider=mdns timeout=-1s",
                            "provider=mdns colour=red", "provider=mdns mdns"})
    EXPECT_EQ(parse_provider(wrong).error().code(), Code::kInvalid) << wrong;
}

}  // namespace
}  // namespace steppe::discover
