// An image's way from one machine to the next, behind one slow link to the servers.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "init/base/text.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kUplinkRate = 100'000;

// Gives the image's size.
uint64_t publish_behind_slow_link(Rack& rack) {
  const std::string image = make_image({.padding = 2'000'000});
  EXPECT_TRUE(rack.publish(image).ok());
  rack.uplink.bytes_a_second = kUplinkRate;
  return image.size();
}

schema::RolloutSpec all_at_once() {
  schema::RolloutSpec spec;
  spec.set_canaries(0);
  spec.set_max_unavailable("100%");
  return spec;
}

// STEPPE_RACK_CLIENTS=100 gives the figure of docs/performance.md.
TEST(Neighbours, ManyNodesTakeAsLongAsOne) {
  const char* asked = std::getenv("STEPPE_RACK_CLIENTS");
  const size_t clients = parse_uint(asked != nullptr ? asked : "").value_or(15);
  Rack rack(1, clients + 3);
  const uint64_t size = publish_behind_slow_link(rack);
  const MonoTime began = rack.servers.loop.now();
  ASSERT_TRUE(rack.start(all_at_once()).ok());
  const auto all_have_it = [&] {
    return std::ranges::all_of(std::span(rack.machines).first(clients),
                               [&](const auto& one) { return one->received >= size; });
  };
  ASSERT_TRUE(rack.servers.run_until(all_have_it, 1h));
  const double transfers =
      std::chrono::duration<double>(rack.servers.loop.now() - began).count() * kUplinkRate / static_cast<double>(size);
  std::printf("%zu nodes have the image after %.2f times one transfer; the link carried it %.2f times\n", clients,
              transfers, static_cast<double>(rack.uplink.carried) / static_cast<double>(size));
  EXPECT_LT(transfers, 1.5);
  EXPECT_EQ(rack.uplink.carried / size, 1U);
}

TEST(Neighbours, ThoseThatAreDonePassItOnAndKeepItUntilTheEnd) {
  Rack rack(2);
  const uint64_t size = publish_behind_slow_link(rack);
  ASSERT_TRUE(rack.start().ok());
  EXPECT_EQ(rack.run_to_rest().rollout().status_description(), "5 done");
  EXPECT_EQ(rack.uplink.carried / size, 1U);
  rack.servers.loop.run_for(6min);
  for (const auto& machine : rack.machines) EXPECT_FALSE(machine->has_a_file());
}

TEST(Neighbours, PassAnExtensionOnToo) {
  Rack rack(5, 10);
  const std::string extension(4'000'000, 'e'), image = make_image({.extension = extension});
  ASSERT_TRUE(rack.upload(extension).ok());
  ASSERT_TRUE(rack.publish(image).ok());
  rack.uplink.bytes_a_second = kUplinkRate;

  ASSERT_TRUE(rack.start(all_at_once()).ok());
  const auto all_have_it = [&] {
    return std::ranges::all_of(std::span(rack.machines).first(7),
                               [](const auto& one) { return !one->extensions.empty(); });
  };
  ASSERT_TRUE(rack.servers.run_until(all_have_it, 1h));
  EXPECT_EQ((rack.uplink.carried - image.size()) / extension.size(), 1U);
}

TEST(Neighbours, AreLeftOutWhereTheRolloutSaysSo) {
  Rack rack(3);
  const uint64_t size = publish_behind_slow_link(rack);
  schema::RolloutSpec spec = all_at_once();
  spec.set_servers_only(true);
  ASSERT_TRUE(rack.start(spec).ok());
  EXPECT_EQ(rack.run_to_rest().rollout().status_description(), "5 done");
  EXPECT_EQ(rack.uplink.carried / size, 5U);
}

TEST(Neighbours, ThatGarbleDieOrAreOutOfReachCostTimeAndNoNode) {
  Rack rack(4, 10);
  const uint64_t size = publish_behind_slow_link(rack);
  ASSERT_TRUE(rack.start(all_at_once()).ok());
  const schema::RolloutReply order = rack.status();
  const auto at = [&](int place) -> RackMachine& {
    return **std::ranges::find(rack.machines, order.nodes(place).node_id(),
                               [](const auto& one) { return one->node.node_id(); });
  };
  at(1).garbles = true;
  for (const auto& other : rack.machines) rack.servers.network.cut_both(other->node.ip(), at(6).node.ip());
  ASSERT_TRUE(rack.servers.run_until([&] { return at(0).received > size / 2; }, 5min));
  at(0).power_off(cluster::End::kPowerCut, 1min);
  EXPECT_EQ(rack.run_to_rest().rollout().status_description(), "10 done");
  EXPECT_EQ(at(3).received, 2 * size) << "it had all of it from the one that garbles";
}

}  // namespace
}  // namespace steppe::rollout_sim
