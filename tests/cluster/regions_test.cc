// Two regions of three servers each: how they meet, calls between them, and the keys that all share.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "agent/schema/gossip.pb.h"
#include "agent/server/core/core.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

class Regions : public testing::Test {
 protected:
  void SetUp() override {
    for (size_t i = 0; i < 6; ++i) ASSERT_TRUE(servers[i].start(options(i)));
    servers.loop.run_for(15s);
  }

  SimServer::Options options(size_t i) const {
    const auto first = addresses.begin() + (i < 3 ? 0 : 3);
    return {.join = {first, first + 3}, .key = old_key, .region = i < 3 ? "east" : "west"};
  }
  void federate() {
    schema::ServerJoinOthersRequest request;
    request.add_address("10.0.0.4:4647");
    const auto joined = servers[0].call<Method::kServerJoinOthers>(request);
    ASSERT_EQ(joined->error(), "");
    ASSERT_TRUE(all_see_all());
  }
  size_t alive_abroad(size_t i) {
    return std::ranges::count_if(servers[i].replica().core().abroad, &server::FarServer::alive);
  }
  bool all_see_all() {
    const auto sees = [&](size_t i) { return alive_abroad(i) == 3; };
    return servers.run_until([&] { return std::ranges::all_of(std::array<size_t, 6>{0, 1, 2, 3, 4, 5}, sees); }, 3min);
  }
  // What went wrong; "": nothing.
  std::string submit(size_t to, const std::string& id, const std::string& asked, const std::string& of_job = "") {
    schema::JobRegisterRequest request = small_job(id);
    request.mutable_write()->set_region(asked);
    request.mutable_job()->set_region(of_job);
    const auto done = servers[to].call<Method::kJobRegister>(request);
    servers.loop.run_for(1s);
    return done.ok() ? "" : done.error().message();
  }
  bool has(size_t i, const std::string& id) { return servers[i].replica().snapshot().job("default", id).has_value(); }
  template <Method M>
  std::string change(const std::string& key) {
    schema::AgentKeyringRequest request;
    request.set_key(base64(as_bytes(key)));
    const auto done = servers[0].call<M>(request);
    return done.ok() ? "" : done.error().message();
  }
  void rotate() {
    ASSERT_EQ(change<Method::kAgentKeyringInstall>(new_key), "");
    ASSERT_EQ(change<Method::kAgentKeyringUse>(new_key), "");
    ASSERT_EQ(change<Method::kAgentKeyringRemove>(old_key), "");
  }
  void restart(size_t i) {
    servers[i].cut_power();
    ASSERT_TRUE(servers[i].start(options(i)));
  }

  const std::string old_key = std::string(32, 'o'), new_key = std::string(16, 'n');
  SimServers servers{11, 7};
  const std::vector<std::string> addresses = servers.addresses();
};

TEST_F(Regions, ACallGoesToTheRegionThatItOrItsJobNames) {
  EXPECT_EQ(submit(1, "early", "west"), "No path to region");
  federate();
  const auto regions = servers[5].call<Method::kRegionList>({});
  EXPECT_TRUE(std::ranges::equal(regions->regions(), std::array{"east", "west"}));
  EXPECT_EQ(servers[5].call<Method::kStatusMembers>({})->members_size(), 6);
  EXPECT_EQ(servers[5].replica().members().voters.size(), 3U);
  EXPECT_EQ(submit(1, "asked", "west"), "");
  EXPECT_EQ(submit(2, "by-job", "", "west"), "");
  EXPECT_EQ(submit(2, "default", "global", "global"), "");
  for (const char* id : {"asked", "by-job"}) EXPECT_TRUE(has(4, id) && !has(1, id)) << id;
  EXPECT_TRUE(has(1, "default") && !has(4, "default"));
  EXPECT_EQ(submit(2, "lost", "north"), "No path to region");
  EXPECT_EQ(submit(2, "lost", "", "north"), "No path to region north");
}

TEST_F(Regions, RetryJoinFederatesToo) {
  servers[0].stop();
  SimServer::Options both = options(0);
  both.join.emplace_back("10.0.0.5");
  ASSERT_TRUE(servers[0].start(both));
  EXPECT_TRUE(all_see_all());
}

TEST_F(Regions, TheyFindEachOtherAfterAPartitionAndAfterAllLostPower) {
  federate();
  for (size_t i = 0; i < 9; ++i) servers.network.cut_both(addresses[i / 3], addresses[3 + i % 3]);
  servers.loop.run_for(3min);
  EXPECT_EQ(alive_abroad(0), 0U);
  EXPECT_EQ(submit(0, "far", "west"), "No path to region");
  EXPECT_EQ(submit(0, "near", "east"), "");
  servers.network.heal();
  EXPECT_TRUE(all_see_all());
  for (size_t i = 0; i < 6; ++i) servers[i].cut_power();
  SetUp();
  EXPECT_TRUE(all_see_all());
  EXPECT_EQ(submit(0, "far", "west"), "");
}

TEST_F(Regions, OneThatIsGoneIsForcedToLeave) {
  federate();
  schema::ServerForceLeaveRequest request;
  request.set_node("server-4.west");
  EXPECT_FALSE(servers[0].call<Method::kServerForceLeave>(request).ok());
  for (size_t i = 3; i < 6; ++i) servers[i].cut_power();
  // At once: the others may not have heard of the last death, and still spread the first.
  const size_t leader = servers.wait_for_leader() == &servers[0] ? 0 : servers.wait_for_leader() == &servers[1] ? 1 : 2;
  ASSERT_TRUE(servers.run_until([&] { return alive_abroad(leader) == 0; }, 3min));
  for (const char* name : {"server-4.west", "server-5.west", "server-6.west"}) {
    request.set_node(name);
    EXPECT_TRUE(servers[0].call<Method::kServerForceLeave>(request).ok());
  }
  servers.loop.run_for(2min);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(servers[i].call<Method::kRegionList>({})->regions_size(), 1) << i;
}

TEST_F(Regions, ANewKeyHoldsOverRestartsAndTheOldOneLetsNobodyIn) {
  federate();
  rotate();
  const auto list = servers[4].call<Method::kAgentKeyringList>({});
  EXPECT_EQ(list->keys_size(), 1);
  EXPECT_EQ(list->keys().at(base64(as_bytes(new_key))), 6);
  restart(1);
  servers.loop.run_for(15s);
  EXPECT_EQ(submit(1, "after", "west"), "");
  SimServer::Options late = options(0);
  ASSERT_TRUE(servers[6].start(late));
  servers.loop.run_for(10s);
  EXPECT_FALSE(servers[6].replica().enrolled());
  servers[6].stop();
  late.key = new_key;
  ASSERT_TRUE(servers[6].start(late));
  EXPECT_TRUE(servers.run_until([&] { return servers[6].replica().enrolled(); }, 10s));
}

TEST_F(Regions, NoStepLocksOutAServerThatIsAway) {
  federate();
  servers[5].cut_power();
  EXPECT_TRUE(change<Method::kAgentKeyringInstall>(new_key).starts_with("1/6 nodes reported failure: server-6.west"));
  EXPECT_NE(change<Method::kAgentKeyringUse>(new_key), "");
  restart(5);
  servers.loop.run_for(15s);
  EXPECT_TRUE(change<Method::kAgentKeyringUse>(new_key).contains("server-6.west: it does not have that key"));
  EXPECT_TRUE(change<Method::kAgentKeyringRemove>(old_key).starts_with("6/6"));
  EXPECT_TRUE(change<Method::kAgentKeyringRemove>(std::string(32, 'x')).contains("no server has"));
  EXPECT_TRUE(change<Method::kAgentKeyringInstall>("short").contains("base64"));
  rotate();
}

TEST_F(Regions, AMachineThatWaitsToBeAServerGetsTheNewKey) {
  SimServer::Options machine = options(0);
  machine.as_needed = true;
  ASSERT_TRUE(servers[6].start(machine));
  servers.loop.run_for(15s);
  rotate();
  servers.loop.run_for(5s);
  servers[6].cut_power();
  ASSERT_TRUE(servers[6].start(machine));
  servers.loop.run_for(15s);
  EXPECT_FALSE(servers[6].replica().enrolled());
  EXPECT_EQ(submit(6, "through-it", ""), "");
}

TEST(RegionsFiles, OfVersionOneOpen) {
  SimServers servers(12, 1);
  for (const std::string name : {"gossip-keys", "regions"}) {
    std::ifstream file("tests/data/server-files-1/" + name);
    auto inode = std::make_shared<sim::SimInode>();
    inode->content.assign(std::istreambuf_iterator<char>(file), {});
    servers[0].disk().files()[name] = std::move(inode);
  }
  ASSERT_TRUE(servers[0].start({.expects = 1, .region = "west"})) << servers[0].failure;
  servers.loop.run_for(5s);
  const server::Core& core = servers[0].replica().core();
  EXPECT_TRUE(core.shared_keys.has(Secret("fixture-key-0001")));
  EXPECT_EQ(server::known_regions(core), (std::set<std::string>{"east", "west"}));
}

}  // namespace
}  // namespace steppe::cluster
