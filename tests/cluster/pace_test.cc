// Whole servers on slow disks and links.
#include <gtest/gtest.h>

#include <format>

#include "agent/monitoring/conditions/monitor.h"
#include "agent/schema/cluster.pb.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

class PacedServers : public testing::Test {
 protected:
  void begin(const SimServer::Options& options = {}) {
    servers.start_all(options);
    ASSERT_NE(servers.wait_for_leader(), nullptr);
    servers.loop.run_for(5s);
  }
  SimServer& leader() {
    SimServer* found = servers.wait_for_leader();
    STEPPE_ASSERT(found != nullptr);
    return *found;
  }
  SimServer& follower() { return servers[&leader() == &servers[0] ? 1 : 0]; }
  uint64_t term() { return leader().replica().metrics().engine.term; }
  bool writes() { return leader().call<Method::kJobRegister>(small_job(std::format("job-{}", ++jobs))).ok(); }
  bool hands_over() {
    schema::RaftPeerRequest request;
    request.set_id(follower().replica().identity().id);
    return leader().call<Method::kOperatorTransferLeadershipToPeer>(request).ok();
  }
  // Empty: there is no such condition.
  std::string cause_of(std::string_view kind) {
    for (const auto& [id, condition] : leader().program()->whole->monitor().tracker().active()) {
      if (condition.kind() == kind) return condition.cause();
    }
    return "";
  }

  SimServers servers{7, 3};
  int jobs = 0;
};

TEST_F(PacedServers, OnSlowDisksAHandoverTakesOneTerm) {
  begin();
  for (size_t i = 0; i < 3; ++i) servers[i].raft_disk().faults.sync_time = 3s;
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(writes());

  const uint64_t before = term();
  EXPECT_TRUE(hands_over());
  EXPECT_TRUE(writes());
  EXPECT_EQ(term(), before + 1);
}

// A round trip is longer than the usual timeouts of connections and of handshakes.
TEST_F(PacedServers, ConnectAndElectOverLinksThatSuddenlyTakeSeconds) {
  begin();
  servers.network.weather.latency = 2s;
  servers.loop.run_for(3min);
  ASSERT_NE(servers.wait_for_leader(1s), nullptr);

  const uint64_t before = term();
  servers.loop.run_for(3min);
  EXPECT_TRUE(writes());
  EXPECT_EQ(term(), before);

  servers.network.weather = {};
  servers.loop.run_for(3min);
  EXPECT_EQ(follower().replica().metrics().election_timeout, 1s);
}

TEST_F(PacedServers, TheMultiplierIsAFloor) {
  SimServer::Options options;
  options.seams.settings = [](server::Settings& settings) { settings.raft.multiplier = 8; };
  begin(options);

  leader().end(End::kPowerCut);
  EXPECT_EQ(servers.wait_for_leader(7s), nullptr);
  EXPECT_NE(servers.wait_for_leader(1min), nullptr);
}

TEST_F(PacedServers, AFollowersSlowDiskIsAConditionWhileItLasts) {
  begin();
  follower().raft_disk().faults.sync_time = 1200ms;
  for (int i = 0; i < 12; ++i) {
    ASSERT_TRUE(writes());
    servers.loop.run_for(5s);
  }
  EXPECT_TRUE(cause_of("server-disk-slow").contains(follower().replica().own().name + " takes 1.2 s"));
  EXPECT_EQ(cause_of("server-starved"), "");

  follower().raft_disk().faults = {};
  servers.loop.run_for(1min);
  EXPECT_EQ(cause_of("server-disk-slow"), "");
}

TEST_F(PacedServers, OnlyUnplannedElectionsAreInstability) {
  begin();
  for (int i = 0; i < 8; ++i) {
    ASSERT_TRUE(hands_over());
    servers.loop.run_for(5s);
  }
  EXPECT_EQ(cause_of("leader-unstable"), "");

  for (int i = 0; i < 8; ++i) {
    const std::string cut_off = leader().ip();
    for (const std::string& other : servers.addresses()) servers.network.cut_both(cut_off, other);
    servers.loop.run_for(15s);
    servers.network.heal();
    servers.loop.run_for(40s);
  }
  EXPECT_NE(cause_of("leader-unstable"), "");
}

TEST_F(PacedServers, AnOrderlyStopIsPlanned) {
  begin();
  leader().stop();
  EXPECT_TRUE(leader().replica().metrics().planned_term);
}

}  // namespace
}  // namespace steppe::cluster
