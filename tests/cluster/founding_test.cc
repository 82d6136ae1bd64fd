// Foundings that are cut off half way. Five servers each wait for three; the first, the hub, is in every group.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <set>

#include "agent/server/membership/promise.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

class Founding : public testing::Test {
 protected:
  void start_first_group() {
    ASSERT_TRUE(hub.start(of_hub));
    for (const size_t i : {1, 2}) ASSERT_TRUE(servers[i].start(of_others));
  }
  size_t enrolled() {
    size_t count = 0;
    for (size_t i = 0; i < servers.size(); ++i) count += servers[i].up() && servers[i].replica().enrolled() ? 1 : 0;
    return count;
  }
  void expect_one_cluster_of(size_t count) {
    ASSERT_TRUE(servers.run_until([&] { return enrolled() == count; }, 90s));
    std::set<std::string> clusters;
    for (size_t i = 0; i < count; ++i) clusters.insert(servers[i].replica().identity().cluster_id);
    EXPECT_EQ(clusters.size(), 1U);
    EXPECT_FALSE(hub.disk().files().contains("promise"));
  }
  // The leader has decided, and the hub never hears of it.
  void decide_without_telling_the_hub() {
    start_first_group();
    ASSERT_TRUE(servers.run_until([&] { return enrolled() == 1; }, 10s));
    ASSERT_FALSE(hub.replica().enrolled());
    for (const size_t i : {1, 2}) {
      for (const size_t other : {0, 3, 4}) servers.network.cut_both(servers[i].ip(), servers[other].ip());
    }
  }
  void expect_no_second_cluster() {
    for (const size_t i : {3, 4}) ASSERT_TRUE(servers[i].start(of_others));
    servers.loop.run_for(90s);
    EXPECT_EQ(enrolled(), 2U);
    servers.network.heal();
    expect_one_cluster_of(5);
  }
  void cut_power_before_the_decision() {
    start_first_group();
    ASSERT_TRUE(servers.run_until([&] { return hub.disk().files().contains("promise"); }, 10s));
    ASSERT_EQ(enrolled(), 0U);
    for (const size_t i : {1, 2}) servers[i].end(End::kPowerCut);
    servers.loop.run_for(10s);
  }

  SimServers servers{89, 5};
  SimServer& hub = servers[0];
  // Without bootstrap_expect the hub leads no founding.
  const SimServer::Options of_hub{.expects = 0, .join = {"10.0.0.2"}};
  const SimServer::Options of_others{.expects = 3, .join = {"10.0.0.1"}};
};

TEST_F(Founding, APromiseOutlastsAPowerCut) {
  decide_without_telling_the_hub();
  hub.cut_power();
  ASSERT_TRUE(hub.start(of_hub));
  expect_no_second_cluster();
}

TEST_F(Founding, APromiseDoesNotExpire) {
  decide_without_telling_the_hub();
  expect_no_second_cluster();
}

TEST_F(Founding, ALeaderThatRestartsReleasesThePromise) {
  cut_power_before_the_decision();
  // It comes back without bootstrap_expect, so another server has to lead.
  for (const size_t i : {1, 2}) ASSERT_TRUE(servers[i].start({.expects = 0, .join = {"10.0.0.1"}}));
  ASSERT_TRUE(servers.run_until([&] { return !hub.disk().files().contains("promise"); }, 30s));
  ASSERT_TRUE(servers[3].start(of_others));
  expect_one_cluster_of(4);
}

TEST_F(Founding, WipedFoundersReleaseThePromise) {
  cut_power_before_the_decision();
  for (const size_t i : {1, 2}) {
    servers[i].wipe();
    ASSERT_TRUE(servers[i].start(of_others));
  }
  expect_one_cluster_of(3);
}

TEST_F(Founding, TheAdviceForALeaderThatIsGoneWorks) {
  cut_power_before_the_decision();
  for (const size_t i : {3, 4}) ASSERT_TRUE(servers[i].start(of_others));
  servers.loop.run_for(60s);
  EXPECT_EQ(enrolled(), 0U);
  hub.stop();
  hub.disk().files().erase("promise");
  ASSERT_TRUE(hub.start(of_hub));
  EXPECT_TRUE(servers.run_until([&] { return enrolled() == 3; }, 90s));
}

io::Task<void> read_into(io::Directory& directory, std::string own_id, Result<server::Promise>& out) {
  out = co_await server::read_promise(directory, std::move(own_id));
}

TEST_F(Founding, APromiseOfVersionOneOpens) {
  std::ifstream file("tests/data/server-files-1/promise");
  auto inode = std::make_shared<sim::SimInode>();
  inode->content.assign(std::istreambuf_iterator<char>(file), {});
  hub.disk().files()["promise"] = std::move(inode);
  ASSERT_TRUE(hub.start(of_hub)) << hub.failure;
  Result<server::Promise> named = server::Promise(), other = server::Promise();
  io::start_root(servers.loop, read_into(*hub.program()->directory, "server-b", named), [] {});
  io::start_root(servers.loop, read_into(*hub.program()->directory, "server-z", other), [] {});
  servers.loop.run_for(1s);
  ASSERT_TRUE(named.ok() && other.ok());
  ASSERT_EQ(named->founders.size(), 3U);
  EXPECT_EQ(named->cluster_id, "fixture-cluster");
  EXPECT_EQ(named->leader().rpc_address, "10.0.0.1:4647");
  EXPECT_FALSE(other->held());
}

}  // namespace
}  // namespace steppe::cluster
