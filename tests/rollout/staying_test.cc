// Rollouts over machines whose allocations stay through the reboot.
#include <gmock/gmock.h>

#include "tests/cluster/data_owner.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;

struct RackWithData {
  explicit RackWithData(uint64_t seed) : rack(seed, 3, &ledger), owner(site()) {
    rack.may_stay = {"named", "path", "declared", "dynamic", "disk", "pair"};
    EXPECT_EQ(owner.begin(), "") << story;
    EXPECT_TRUE(rack.publish(make_image({})).ok());
  }

  cluster::DataOwner::Site site() {
    cluster::DataOwner::Site site{rack.servers.loop, rack.servers.rng, ledger};
    for (const auto& machine : rack.machines) site.nodes.push_back(&machine->node);
    site.leader = [this] { return rack.servers.wait_for_leader(0s); };
    site.tell = ledger.tell = [this](const std::string& what) { story += what + "\n"; };
    return site;
  }

  std::map<std::string, std::string> placements() const {
    std::map<std::string, std::string> nodes;
    for (const auto& [alloc, process] : rack.ground.running()) nodes[alloc] = process.node;
    return nodes;
  }

  std::string story;
  cluster::Ledger ledger;
  Rack rack;
  cluster::DataOwner owner;
};

void expect_all_to_stay(Duration reboot_time) {
  RackWithData site(1);
  const auto before = site.placements();
  site.rack.reboot_time = reboot_time;

  Duration down{};
  site.rack.watch = [&] {
    site.ledger.write_all();
    if (site.rack.running("named") == 0) down += 1s;
  };
  ASSERT_TRUE(site.rack.start().ok());
  EXPECT_EQ(site.rack.run_to_rest().rollout().status(), "complete");

  EXPECT_EQ(site.placements(), before) << site.story;
  EXPECT_THAT(site.ledger.stale_starts(), testing::IsEmpty());
  EXPECT_EQ(site.ledger.lost_record(), "");
  EXPECT_LE(down, reboot_time + 10s);  // The trial lasts a minute.
}

TEST(Staying, WhatHasAHomeKeepsItsAllocation) { expect_all_to_stay(20s); }
TEST(Staying, ALongRebootReplacesNothing) { expect_all_to_stay(4min); }

TEST(Staying, RecordsOutliveARolloutAmidAllThatOwnersDo) {
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    RackWithData site(seed);
    ASSERT_TRUE(site.rack.start().ok());
    for (const auto& machine : site.rack.machines) {
      ASSERT_EQ(site.owner.work_for(50s), "") << "seed " << seed << "\n" << site.story;
      if (site.rack.servers.rng.chance(1, 2)) machine->power_off(cluster::End::kPowerCut, 30s);
    }
    // A volume that arrives on a node in its turn holds its instance until the drain's deadline.
    site.rack.run_to_rest();
    ASSERT_EQ(site.owner.finish(), "") << "seed " << seed << "\n" << site.story;
  }
}

}  // namespace
}  // namespace steppe::rollout_sim
