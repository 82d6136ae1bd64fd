// Servers as operators form, replace and damage them.
#include <gtest/gtest.h>

#include <algorithm>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/rpc.pb.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

bool has_voters(SimServers& servers, size_t count, Duration limit) {
  const auto done = [&] {
    for (size_t i = 0; i < servers.size(); ++i) {
      if (servers[i].up() && servers[i].replica().leading())
        return servers[i].replica().members().voters.size() == count && servers[i].replica().servers().size() == count;
    }
    return false;
  };
  return servers.run_until(done, limit);
}

bool holds_job(SimServer& server, const std::string& id) {
  return server.replica().snapshot().job("default", id).has_value();
}

int64_t joins(SimServer& asked, const std::string& ip) {
  schema::ServerJoinOthersRequest request;
  request.add_address(ip + ":4647");
  return asked.call<Method::kServerJoinOthers>(request)->num_joined();
}

// As the agent does.
bool rejoins(SimServers& servers, SimServer& server, const SimServer::Options& options) {
  if (!servers.run_until([&] { return server.replica().rejoins(); }, 30s)) return false;
  server.stop();
  return server.start(options);
}

size_t states_put_aside(SimServer& server) {
  return std::ranges::count_if(server.disk().files(), [](const auto& file) { return file.first.starts_with("left-"); });
}

class Membership : public testing::Test {
 protected:
  void found() {
    servers.start_all(all);
    ASSERT_TRUE(has_voters(servers, 3, 10s));
    leader = servers.wait_for_leader();
    for (size_t i = 0; i < 3; ++i) {
      if (&servers[i] != leader) followers.push_back(&servers[i]);
    }
    add("first");
  }
  void add(const std::string& job) {
    ASSERT_TRUE(servers.wait_for_leader()->call<Method::kJobRegister>(small_job(job)).ok());
    servers.loop.run_for(1s);
  }
  int64_t tolerance() { return failure_tolerance(servers.wait_for_leader()->replica().member_health(), 3); }

  SimServers servers{41, 3};
  const SimServer::Options all{.expects = 3, .join = servers.addresses()};
  SimServer* leader = nullptr;
  std::vector<SimServer*> followers;
};

TEST(Joining, AnyConnectedGraphFormsOneCluster) {
  using Joins = std::vector<std::vector<std::string>>;
  const Joins graphs[] = {{{}, {"10.0.0.1"}, {"10.0.0.1"}},
                          {{"10.0.0.2", "10.0.0.3"}, {}, {}},
                          {{}, {"10.0.0.1"}, {"10.0.0.2"}},
                          {{"10.0.0.2"}, {}, {"10.0.0.2"}}};
  uint64_t seed = 0;
  for (const Joins& graph : graphs) {
    for (const size_t with_expect : {0, 1, 2, 3}) {  // 3: all
      SimServers servers(++seed, 3);
      for (size_t n = 0; n < 3; ++n) {
        const size_t i = (n + seed) % 3;
        ASSERT_TRUE(servers[i].start({.expects = with_expect == 3 || with_expect == i ? 3 : 0, .join = graph[i]}));
        servers.loop.run_for(2s);
      }
      EXPECT_TRUE(has_voters(servers, 3, 10s)) << "seed " << seed;
    }
  }
}

TEST(Joining, DifferentNumbersFormNothingAndAllAreAlive) {
  SimServers servers(1, 3);
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(servers[i].start({.expects = i == 2 ? 4 : 3, .join = {"10.0.0.1"}}));
  EXPECT_EQ(servers.wait_for_leader(10s), nullptr);
  const auto members = servers[0].call<Method::kStatusMembers>({});
  ASSERT_EQ(members->members_size(), 3);
  for (const auto& member : members->members()) EXPECT_EQ(member.status(), "alive");
}

TEST(Joining, AServerThatIsAloneAcceptsAnInvitationUnlessItHoldsData) {
  SimServers servers(2, 3);
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(servers[i].start({.expects = 1}));
  for (const size_t i : {0, 2}) ASSERT_TRUE(servers[i].call<Method::kJobRegister>(small_job("own")).ok());
  ASSERT_TRUE(servers.run_until([&] { return servers[1].replica().leading(); }, 10s));
  EXPECT_EQ(joins(servers[0], "10.0.0.3"), 0);
  EXPECT_EQ(joins(servers[0], "10.0.0.2"), 1);
  ASSERT_TRUE(rejoins(servers, servers[1], {.expects = 1}));
  EXPECT_TRUE(servers.run_until([&] { return holds_job(servers[1], "own"); }, 10s));
  EXPECT_EQ(servers[1].replica().identity().cluster_id, servers[0].replica().identity().cluster_id);
  EXPECT_EQ(servers[2].failure, "");
}

TEST_F(Membership, AWipedFirstServerIsInvitedBack) {
  found();
  followers[0]->cut_power();
  followers[0]->wipe();
  ASSERT_TRUE(followers[0]->start({.expects = 1}));
  ASSERT_TRUE(rejoins(servers, *followers[0], {.expects = 1}));
  EXPECT_TRUE(servers.run_until([&] { return holds_job(*followers[0], "first") && tolerance() == 1; }, 20s));
}

TEST_F(Membership, AReinstalledServerNeverVotesTwice) {
  found();
  followers[0]->cut_power();
  followers[0]->wipe();
  ASSERT_TRUE(followers[0]->start(all));
  size_t most = 0;
  const auto done = [&] {
    most = std::max(most, leader->replica().members().voters.size());
    return followers[0]->replica().metrics().engine.voter;
  };
  ASSERT_TRUE(servers.run_until(done, 30s));
  EXPECT_EQ(most, 3U);
  followers[1]->cut_power();
  add("with-two");
}

TEST_F(Membership, AnOldCopyIsNoticedAndJoinsAsANewServer) {
  found();
  SimServer& server = *followers[0];
  SimServer copy(servers.loop, servers.rng, servers.network, "");
  const std::string id = server.replica().identity().id;
  copy.copy_disks_from(server);
  add("second");
  server.stop();
  server.copy_disks_from(copy);
  ASSERT_TRUE(server.start(all));
  ASSERT_TRUE(servers.run_until([&] { return !server.failure.empty(); }, 10s));
  EXPECT_TRUE(server.failure.contains("went back in time")) << server.failure;
  EXPECT_NE(server.replica().trouble(), "");
  EXPECT_EQ(tolerance(), 0);
  EXPECT_EQ(states_put_aside(server), 1U);
  ASSERT_TRUE(rejoins(servers, server, all));
  EXPECT_TRUE(servers.run_until([&] { return holds_job(server, "second") && tolerance() == 1; }, 30s));
  EXPECT_NE(server.replica().identity().id, id);
}

// Against all advice, an old copy and a server that was down elect a leader.
TEST_F(Membership, AServerThatHasWritesWhichTheClusterLostKeepsThemInAFile) {
  found();
  SimServer copy(servers.loop, servers.rng, servers.network, "");
  copy.copy_disks_from(*followers[0]);
  followers[1]->stop();
  add("lost");
  leader->stop();
  followers[0]->stop();
  followers[0]->copy_disks_from(copy);
  for (SimServer* server : followers) ASSERT_TRUE(server->start(all));
  add("later");
  ASSERT_TRUE(leader->start(all));
  ASSERT_TRUE(servers.run_until([&] { return !leader->failure.empty(); }, 10s));
  EXPECT_TRUE(leader->failure.contains("lost acknowledged writes")) << leader->failure;
  const auto aside =
      std::ranges::find_if(leader->disk().files(), [](const auto& file) { return file.first.starts_with("left-"); });
  ASSERT_NE(aside, leader->disk().files().end());
  ASSERT_TRUE(followers[0]->restore_snapshot(aside->second->content).ok());
  EXPECT_TRUE(servers.run_until([&] { return holds_job(*followers[1], "lost"); }, 10s));
}

TEST_F(Membership, TheAdviceForDamagedFilesLosesNothing) {
  found();
  SimServer& server = *followers[0];
  for (const bool of_log : {true, false}) {
    server.stop();
    auto& files = of_log ? server.raft_disk().files() : server.disk().files();
    const auto file = std::ranges::find_if(
        files, [&](const auto& one) { return one.first.starts_with(of_log ? "log-" : "identity"); });
    ASSERT_NE(file, files.end());
    file->second->content[30] ^= 16;
    const std::string job = of_log ? "second" : "third";
    add(job);
    ASSERT_FALSE(server.start(all));
    EXPECT_TRUE(server.failure.contains("move the directory \"server\"")) << server.failure;
    EXPECT_TRUE(server.failure.contains("Never start a server from an earlier copy")) << server.failure;
    server.stop();
    server.wipe();
    ASSERT_TRUE(server.start(all));
    EXPECT_TRUE(servers.run_until(
        [&] { return holds_job(server, "first") && holds_job(server, job) && tolerance() == 1; }, 30s));
  }
}

TEST_F(Membership, HealthIsThatOfFollowersToo) {
  found();
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(servers[i].replica().trouble(), "") << i;
  EXPECT_EQ(tolerance(), 1);
  for (SimServer* other : {leader, followers[1]}) servers.network.cut_both(followers[0]->ip(), other->ip());
  servers.loop.run_for(3s);
  EXPECT_EQ(followers[0]->replica().trouble(), "No cluster leader");
  EXPECT_EQ(tolerance(), 0);
}

TEST(FullDisk, ALeaderThatCannotWriteLearnsOfItsSuccessor) {
  SimServers servers(42, 3);
  SimServer::Options options;
  options.seams.settings = [](server::Settings& settings) {
    settings.raft.max_entry = {16 << 10};
    settings.raft.segment = {32 << 10};
  };
  servers.start_all(options);
  SimServer& full = *servers.wait_for_leader();
  full.raft_disk().faults.capacity = 0;
  for (int n = 0; full.replica().trouble().empty(); ++n) {
    ASSERT_LT(n, 500);
    (void)full.call<Method::kJobRegister>(small_job(std::to_string(n)));
  }
  servers.loop.run_for(5s);
  SimServer* next = servers.wait_for_leader();
  ASSERT_NE(next, &full);
  EXPECT_TRUE(full.replica().trouble().contains("no space"));
  EXPECT_EQ(full.call<Method::kStatusLeader>({})->leader(), next->ip() + ":4647");
  EXPECT_TRUE(full.call<Method::kJobRegister>(small_job("passed-on")).ok());
  EXPECT_EQ(failure_tolerance(next->replica().member_health(), 3), 0);
}

TEST(HungDisk, ALeaderGivesWayAndSaysWhy) {
  SimServers servers(42, 3);
  servers.start_all({});
  SimServer& hung = *servers.wait_for_leader();
  servers.loop.run_for(2s);

  hung.raft_disk().hangs = true;
  (void)hung.call<Method::kJobRegister>(small_job("uncertain"));
  servers.loop.run_for(13s);
  EXPECT_NE(servers.wait_for_leader(), &hung);
  EXPECT_TRUE(hung.replica().trouble().contains("does not answer"));
  EXPECT_TRUE(hung.call<Method::kJobRegister>(small_job("passed-on")).ok());

  hung.raft_disk().hangs = false;
  servers.loop.run_for(10s);
  EXPECT_EQ(hung.replica().trouble(), "");
}

// Each sync takes four seconds: on the leader's disk, on those of its followers, or on all.
TEST(SaturatedDisk, CostsNoLeadership) {
  for (const auto& [on_leader, on_followers] : {std::pair{true, false}, {false, true}, {true, true}}) {
    SimServers servers(42, 3);
    servers.start_all({});
    SimServer& leader = *servers.wait_for_leader();
    servers.loop.run_for(2s);
    const auto set_slow = [&](bool slow) {
      for (size_t i = 0; i < 3; ++i)
        servers[i].raft_disk().hangs = slow && (&servers[i] == &leader ? on_leader : on_followers);
    };

    for (int round = 0; round < 5; ++round) {
      set_slow(true);
      const auto sync_ends = servers.loop.start_timer(servers.loop.now() + 4s, [&] { set_slow(false); });
      EXPECT_TRUE(leader.call<Method::kJobRegister>(small_job(std::format("job-{}", round))).ok());
      servers.loop.run_for(4s);
      servers.loop.cancel_timer(sync_ends);
      EXPECT_EQ(servers.wait_for_leader(10ms), &leader) << on_leader << on_followers << round;
    }
    EXPECT_EQ(leader.replica().trouble(), "");
  }
}

// In simulated time: the election timeout is 1 s at least.
TEST(Failover, DoesNotWaitForTheTimeoutWhenTheLeadersConnectionsClose) {
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SimServers servers(seed, 3);
    servers.start_all({});
    SimServer* old = servers.wait_for_leader();
    servers.loop.run_for(2s);
    old->end(End::kKilled);
    EXPECT_NE(servers.wait_for_leader(500ms), nullptr) << "seed " << seed;
  }
}

TEST_F(Membership, ForcingOutAnUnknownNameIsNoError) {
  found();
  schema::ServerForceLeaveRequest request;
  request.set_node("nobody");
  EXPECT_TRUE(leader->call<Method::kServerForceLeave>(request).ok());
}

}  // namespace
}  // namespace steppe::cluster
