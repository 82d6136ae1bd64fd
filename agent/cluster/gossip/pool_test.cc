#include "agent/cluster/gossip/pool.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <format>

#include "tests/sim/sim_network.h"

namespace steppe::gossip {
namespace {

using namespace std::chrono_literals;

// Seven members, of which each has met only the one before it.
class Gossip : public testing::Test {
 protected:
  static constexpr size_t kCount = 7;
  struct Host {
    std::unique_ptr<io::Network> network;
    std::unique_ptr<io::DatagramSocket> socket;
    std::unique_ptr<Pool> pool;
  };

  void SetUp() override {
    for (size_t i = 0; i < kCount; ++i) start(i, "first");
    for (size_t i = 1; i < kCount; ++i) meet(i, i - 1);
    loop.run_for(3min);
  }
  void TearDown() override {
    for (size_t i = 0; i < kCount; ++i) end(i);
  }

  static std::string ip(size_t i) { return std::format("10.0.0.{}", i + 1); }
  void start(size_t i, std::string_view tags) {
    Host& host = hosts[i];
    const io::Address address{.ip = ip(i), .port = 4648};
    host.network = network.host(ip(i));
    host.socket = *host.network->bind_datagram(address);
    host.pool = std::make_unique<Pool>(Pool::Parts{loop, rng, {}, keyring, *host.socket, [this] { ++refused; }}, ip(i));
    ASSERT_TRUE(host.pool->describe(address, tags).ok());
  }
  void end(size_t i) {
    if (hosts[i].pool == nullptr) return;
    io::start_root(loop, hosts[i].pool->stop(), [] {});
    loop.run_for(1ms);
    hosts[i].pool.reset();
    hosts[i].socket.reset();
  }
  void meet(size_t asker, size_t asked) {
    ASSERT_TRUE(hosts[asked].pool->merge(hosts[asker].pool->state()).ok());
    ASSERT_TRUE(hosts[asker].pool->merge(hosts[asked].pool->state()).ok());
  }
  // How many others hold it for alive, with these tags.
  size_t witnesses(size_t of, std::string_view tags = "first") const {
    const auto it = [&](const Member& member) { return member.name == ip(of) && member.alive && member.tags == tags; };
    return std::ranges::count_if(
        hosts, [&](const Host& host) { return host.pool != nullptr && std::ranges::any_of(host.pool->others(), it); });
  }

  SeededRng rng{7};
  sim::SimLoop loop{rng};
  sim::SimNetwork network{loop};
  Keyring keyring{Secret("key")};
  std::array<Host, kCount> hosts;
  size_t refused = 0;
};

TEST_F(Gossip, AllLearnOfAll) {
  for (size_t i = 0; i < kCount; ++i) EXPECT_EQ(witnesses(i), kCount - 1) << i;
  EXPECT_EQ(refused, 0U);
}

TEST_F(Gossip, ADeathIsNoticedAndSoIsEachReturn) {
  for (const std::string_view life : {"second", "third", "fourth"}) {
    end(3);
    loop.run_for(90s);
    EXPECT_FALSE(hosts[0].pool->others()[2].alive);
    start(3, life);
    meet(3, 0);
    loop.run_for(1min);
    EXPECT_EQ(witnesses(3, life), kCount - 1) << life;
  }
}

TEST_F(Gossip, LossAndOneCutLinkKillNobody) {
  network.weather.loss_per_million = 20'000;
  network.cut_both(ip(0), ip(1));
  for (int i = 0; i < 600; ++i) {
    loop.run_for(1s);
    ASSERT_EQ(witnesses(1), kCount - 1) << i;
  }
}

TEST_F(Gossip, OnlyTheDeadAreForgotten) {
  end(3);
  loop.run_for(2min);
  hosts[0].pool->forget(ip(2));
  hosts[0].pool->forget(ip(3));
  meet(0, 1);
  EXPECT_EQ(hosts[0].pool->others().size(), kCount - 2);
}

TEST_F(Gossip, DatagramsThatComeTwiceAreCounted) {
  network.weather.duplicates_per_million = 500'000;
  loop.run_for(1min);
  EXPECT_GT(refused, 0U);
  EXPECT_EQ(witnesses(0), kCount - 1);
}

TEST_F(Gossip, WhatIsTooLongOrCutIsRefused) {
  EXPECT_FALSE(hosts[0].pool->describe({.ip = ip(0), .port = 4648}, std::string(kLargestMember, 'x')).ok());
  const std::string state = hosts[1].pool->state();
  for (size_t size = 0; size < state.size(); ++size) EXPECT_FALSE(hosts[0].pool->merge(state.substr(0, size)).ok());
}

}  // namespace
}  // namespace steppe::gossip
