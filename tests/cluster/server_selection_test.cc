// Which machines are the servers, of those that only say whom they join.
#include <gtest/gtest.h>

#include <set>

#include "agent/schema/rpc.pb.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

// The zones of the voters, once machines in these have run for a while. The first three found the cluster.
std::multiset<std::string> zones_of_servers(const std::vector<std::string>& zones, size_t target) {
  SimServers servers(31, zones.size());
  SimServer::Options options{.join = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}, .as_needed = true, .target = target};
  for (int round = 0; round < 60; ++round) {
    for (size_t i = 0; i < zones.size(); ++i) {
      if (!servers[i].failure.empty()) servers[i].stop();  // dismissed: PID 1 starts it again
      options.zone = zones[i];
      if (!servers[i].up()) EXPECT_TRUE(servers[i].start(options));
    }
    servers.loop.run_for(5s);
    EXPECT_GE(servers.wait_for_leader()->replica().members().voters.size(), 3U);
  }
  server::Replica& leader = servers.wait_for_leader()->replica();
  EXPECT_EQ(leader.members().voters.size(), leader.servers().size());
  std::multiset<std::string> out;
  for (const server::ServerInfo& one : leader.servers()) out.insert(one.zone);
  return out;
}

TEST(Seats, ServersSpreadOverRacks) {
  EXPECT_EQ(zones_of_servers({"a", "a", "a", "b", "b", "c"}, 3), (std::multiset<std::string>{"a", "b", "c"}));
}

TEST(Seats, TheyAreAsManyAsTheTarget) { EXPECT_EQ(zones_of_servers(std::vector<std::string>(7), 5).size(), 5U); }

TEST(Seats, AMachineWithJobsOfItsOwnJoinsOnlyWhenTheyMayBeDiscarded) {
  SimServers servers(32, 3);
  SimServer::Options options{.expects = 2, .join = {"10.0.0.1", "10.0.0.2"}};
  for (size_t i = 0; i < 2; ++i) ASSERT_TRUE(servers[i].start(options));
  SimServer& machine = servers[2];
  ASSERT_TRUE(machine.start({.expects = 1}));
  ASSERT_TRUE(machine.call<endpoint::Method::kJobRegister>(small_job("own")).ok());
  const std::string aside = "left-" + machine.replica().identity().cluster_id + ".snap";
  options.as_needed = true;
  for (const bool discard : {false, true}) {
    machine.stop();
    options.discard_alone = discard;
    ASSERT_TRUE(machine.start(options));
    EXPECT_EQ(servers.run_until([&] { return !machine.failure.empty(); }, 30s), discard);
    EXPECT_EQ(machine.disk().files().contains(aside), discard);
  }
  machine.stop();
  ASSERT_TRUE(machine.start(options));
  EXPECT_TRUE(servers.run_until([&] { return servers[0].replica().members().voters.size() == 3; }, 30s));
  EXPECT_EQ(machine.replica().snapshot().job_count(), 0U);
}

}  // namespace
}  // namespace steppe::cluster
