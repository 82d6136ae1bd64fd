#include "tests/cluster/servers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <set>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/state/table.h"
#include "agent/state/tables/tables.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

// Whether the server has applied the job.
bool stored(SimServer& server, const std::string& id) {
  return server.replica().snapshot().job("default", id).has_value();
}

bool all_know(SimServers& servers, size_t count) {
  for (size_t i = 0; i < servers.size(); ++i) {
    if (servers[i].up() && servers[i].replica().servers().size() != count) return false;
  }
  return true;
}

TEST(SimulatedServer, RunsEveryDutyThatNeedsNoHost) {
  SimServers servers(1, 1);
  ASSERT_TRUE(servers[0].start({.expects = 1, .acl = {.enabled = true}}));
  servers.loop.run_for(61min);

  const server::Core& core = servers[0].replica().core();
  std::set<std::string_view> idle;
  for (const server::LeaderDuty& duty : server::duty_list(core.settings)) idle.insert(duty.name);
  for (const server::LeaderDuties::Totals& totals : core.duties.totals()) idle.erase(totals.name);

  // Only a region that is not the authoritative one replicates ACLs.
  EXPECT_EQ(idle, (std::set<std::string_view>{"acl-replication", "authority"}));
}

TEST(Servers, ThreeFoundAClusterTogether) {
  SimServers servers(1, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader(10s);
  ASSERT_NE(leader, nullptr);
  EXPECT_TRUE(servers.run_until([&] { return all_know(servers, 3); }, 10s));
  std::set<std::string> clusters;
  std::set<uint64_t> ids;
  for (size_t i = 0; i < 3; ++i) {
    clusters.insert(servers[i].replica().identity().cluster_id);
    ids.insert(servers[i].replica().identity().raft_id);
  }
  EXPECT_EQ(clusters.size(), 1u);
  EXPECT_EQ(ids, (std::set<uint64_t>{1, 2, 3}));
  // Whichever is asked: the leader is found.
  for (size_t i = 0; i < 3; ++i) {
    const auto done = servers[i].call<Method::kJobRegister>(small_job("job-" + std::to_string(i)));
    ASSERT_TRUE(done.ok()) << done.error().message();
  }
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_TRUE(servers.run_until([&] { return stored(servers[i], "job-2"); }, 10s)) << i;
  }
}

TEST(Servers, OneMayDieAndComeBack) {
  SimServers servers(2, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(leader->call<Method::kJobRegister>(small_job("before")).ok());
  leader->cut_power();
  SimServer* next = servers.wait_for_leader();
  ASSERT_NE(next, nullptr);
  EXPECT_TRUE(stored(*next, "before"));
  const auto written = next->call<Method::kJobRegister>(small_job("meanwhile"));
  ASSERT_TRUE(written.ok()) << written.error().message();
  ASSERT_TRUE(leader->start({.expects = 3, .join = servers.addresses()})) << leader->failure;
  EXPECT_TRUE(servers.run_until([&] { return stored(*leader, "meanwhile"); }, 30s));
}

TEST(Servers, AFourthIsTakenInAndVotes) {
  SimServers servers(3, 4);
  for (size_t i = 0; i < 3; ++i)
    ASSERT_TRUE(servers[i].start({.expects = 3, .join = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  ASSERT_TRUE(servers[0].call<Method::kJobRegister>(small_job("old")).ok());
  ASSERT_TRUE(servers[3].start({.expects = 0, .join = {"10.0.0.2"}}));
  EXPECT_TRUE(servers.run_until([&] { return stored(servers[3], "old"); }, 60s));
  EXPECT_TRUE(servers.run_until([&] { return servers[3].replica().metrics().engine.voter; }, 60s));
  EXPECT_GE(servers[3].replica().identity().raft_id, server::kFirstAssignedRaftId);
  EXPECT_TRUE(servers.run_until([&] { return all_know(servers, 4); }, 10s));
}

TEST(Servers, OneAloneTakesOthersIn) {
  SimServers servers(4, 3);
  ASSERT_TRUE(servers[0].start({.expects = 1}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  ASSERT_TRUE(servers[0].call<Method::kJobRegister>(small_job("old")).ok());
  for (size_t i = 1; i < 3; ++i) ASSERT_TRUE(servers[i].start({.expects = 0, .join = {"10.0.0.1"}}));
  EXPECT_TRUE(
      servers.run_until([&] { return stored(servers[2], "old") && servers[2].replica().metrics().engine.voter; }, 60s));
  EXPECT_TRUE(servers.run_until([&] { return servers[1].replica().metrics().engine.voter; }, 60s));
  servers[0].cut_power();
  EXPECT_NE(servers.wait_for_leader(), nullptr) << "the founder is a member like the others";
}

TEST(Servers, TooFewFoundNothing) {
  SimServers servers(5, 2);
  servers.start_all({.expects = 3});
  EXPECT_EQ(servers.wait_for_leader(30s), nullptr);
  const auto refused = servers[0].call<Method::kJobRegister>(small_job("none"));
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().message(), "No cluster leader");
}

TEST(Servers, AKeyKeepsOthersOut) {
  SimServers servers(6, 4);
  for (size_t i = 0; i < 3; ++i)
    ASSERT_TRUE(
        servers[i].start({.expects = 3, .join = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}, .key = "the servers' key"}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  ASSERT_TRUE(servers[3].start({.expects = 0, .join = {"10.0.0.1"}, .key = "another key"}));
  servers.loop.run_for(20s);
  EXPECT_FALSE(servers[3].replica().identity().enrolled());
  servers[3].stop();
  ASSERT_TRUE(servers[3].start({.expects = 0, .join = {"10.0.0.1"}, .key = "the servers' key"}));
  EXPECT_TRUE(servers.run_until([&] { return servers[3].replica().identity().enrolled(); }, 20s));
}

// A log of the first release, which knew no other servers.
void put_first_release(SimServer& server) {
  const std::string directory = "tests/data/server-1/";
  std::ifstream list(directory + "FILES");
  ASSERT_TRUE(list.good()) << "run from the root of the source tree";
  size_t size = 0;
  for (std::string name; list >> name >> size;) {
    std::ifstream file(directory + name, std::ios::binary);
    std::string bytes((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
    bytes.resize(size);
    server.put_log_file(name, std::move(bytes));
  }
}

TEST(Servers, TheFirstReleasesLogIsAClusterOfOneThatOthersJoin) {
  SimServers servers(7, 2);
  put_first_release(servers[0]);
  ASSERT_TRUE(servers[0].start({.expects = 1})) << servers[0].failure;
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  EXPECT_TRUE(stored(servers[0], "keep") && stored(servers[0], "second"));
  EXPECT_EQ(servers[0].replica().snapshot().cluster_version(), state::kPreviousReleaseClusterVersion);
  ASSERT_TRUE(servers[1].start({.expects = 0, .join = {"10.0.0.1"}}));
  EXPECT_TRUE(servers.run_until(
      [&] { return stored(servers[1], "keep") && servers[1].replica().metrics().engine.voter; }, 60s));
}

TEST(Servers, AnUpgradeOfTheFirstReleaseIsFinalWhenItsOperatorSaysSo) {
  SimServers servers(7, 1);
  put_first_release(servers[0]);
  ASSERT_TRUE(servers[0].start({.expects = 1})) << servers[0].failure;
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  for (int again = 0; again < 2; ++again) {
    const auto done = servers[0].call<Method::kOperatorClusterFinalize>({});
    EXPECT_TRUE(done.ok()) << done.error().message();
    EXPECT_EQ(servers[0].replica().snapshot().cluster_version(), state::newest_cluster_version());
  }
}

// Its log has entries from the start, and nothing is on the disk before it votes.
TEST(Servers, AFounderThatIsCutOffBeforeItsFirstVoteStartsAgain) {
  for (const auto later : {0ms, 10ms, 100ms, 400ms}) {
    SimServers servers(11, 3);
    servers.start_all({.expects = 3});
    ASSERT_TRUE(servers.run_until([&] { return servers[0].replica().identity().enrolled(); }, 30s));
    servers.loop.run_for(later);
    servers[0].cut_power();
    ASSERT_TRUE(servers[0].start({.expects = 3})) << servers[0].failure;
    EXPECT_NE(servers.wait_for_leader(), nullptr);
  }
}

TEST(Servers, AnOperatorHandsOverAndRemoves) {
  SimServers servers(8, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  SimServer& other = leader == &servers[0] ? servers[1] : servers[0];
  schema::RaftPeerRequest peer;
  peer.set_id(other.replica().identity().id);
  ASSERT_TRUE(servers.run_until([&] { return all_know(servers, 3); }, 10s));
  const auto handed = leader->call<Method::kOperatorTransferLeadershipToPeer>(peer);
  ASSERT_TRUE(handed.ok()) << handed.error().message();
  ASSERT_TRUE(servers.run_until([&] { return other.replica().leading(); }, 10s));
  peer.set_id(leader->replica().identity().id);
  const auto removed = other.call<Method::kOperatorRaftRemovePeerByID>(peer);
  ASSERT_TRUE(removed.ok()) << removed.error().message();
  EXPECT_EQ(other.replica().members().voters.size(), 2u);
  // It still runs: it notices, drops its log, and comes back as a new server.
  ASSERT_TRUE(servers.run_until([&] { return !leader->failure.empty(); }, 60s));
  EXPECT_NE(leader->failure.find("was removed from its cluster"), std::string::npos) << leader->failure;
  leader->stop();
  ASSERT_TRUE(leader->start({.expects = 3, .join = servers.addresses()})) << leader->failure;
  EXPECT_TRUE(servers.run_until([&] { return other.replica().members().voters.size() == 3; }, 60s));
  EXPECT_NE(leader->replica().identity().id, peer.id());
}

// Its removal needs its own vote.
TEST(Servers, OneOfTwoIsRemoved) {
  SimServers servers(14, 2);
  servers.start_all({.expects = 2});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(servers.run_until(
      [&] { return leader->replica().snapshot().cluster_version() == state::newest_cluster_version(); }, 10s));
  SimServer& other = leader == &servers[0] ? servers[1] : servers[0];
  schema::RaftPeerRequest peer;
  peer.set_id(other.replica().identity().id);
  const auto removed = leader->call<Method::kOperatorRaftRemovePeerByID>(peer);
  ASSERT_TRUE(removed.ok()) << removed.error().message();
  ASSERT_TRUE(servers.run_until([&] { return !other.failure.empty(); }, 60s));
  const auto alone = leader->call<Method::kJobRegister>(small_job("alone"));
  EXPECT_TRUE(alone.ok()) << alone.error().message();
}

// Its row is gone, Raft's members still have it, and it is elected: it leaves that to another one.
TEST(Servers, OneThatIsRemovedDoesNotStayLeader) {
  for (uint64_t seed = 1; seed <= 8; ++seed) {
    SimServers servers(seed, 3);
    servers.start_all({.expects = 3});
    SimServer* old = servers.wait_for_leader();
    ASSERT_NE(old, nullptr);
    ASSERT_TRUE(servers.run_until([&] { return server::stored_servers(old->replica().snapshot()).size() == 3; }, 10s));
    SimServer& other = old == &servers[0] ? servers[1] : servers[0];
    const std::string id = other.replica().identity().id;
    schema::LogItems command;
    schema::ItemWrite& write = *command.add_writes();
    write.set_kind(std::string(tables::kServers.name()));
    write.set_id(id);
    write.set_erase(true);
    std::optional<bool> written;
    struct Writes {
      static io::Task<void> run(server::Replica& replica, const schema::LogItems& command, std::optional<bool>& out) {
        out = (co_await replica.request(schema::LOG_ITEMS, command)).ok();
      }
    };
    io::start_root(servers.loop, Writes::run(old->replica(), command, written), [] {});
    ASSERT_TRUE(servers.run_until([&] { return written.has_value(); }, 10s));
    ASSERT_TRUE(*written);
    old->cut_power();
    ASSERT_TRUE(old->start({.expects = 3, .join = servers.addresses()}));
    EXPECT_TRUE(servers.run_until([&] { return other.failure.contains("was removed"); }, 60s)) << "seed " << seed;
  }
}

// The leader that is cut off still believes for a while that it leads, while another one writes.
TEST(Servers, ALeaderThatIsCutOffAnswersNoReads) {
  int believed = 0;
  for (uint64_t seed = 1; seed <= 12; ++seed) {
    SimServers servers(seed, 3);
    servers.start_all({.expects = 3});
    SimServer* old = servers.wait_for_leader();
    ASSERT_NE(old, nullptr);
    ASSERT_TRUE(old->call<Method::kJobRegister>(small_job("first")).ok());
    for (const std::string& other : servers.addresses()) {
      if (other != old->ip()) servers.network.cut_both(old->ip(), other);
    }
    SimServer* next = nullptr;
    const auto found = [&] {
      for (size_t i = 0; i < 3; ++i) {
        if (&servers[i] != old && servers[i].replica().leading()) next = &servers[i];
      }
      return next != nullptr;
    };
    ASSERT_TRUE(servers.run_until(found, 30s));
    ASSERT_TRUE(next->call<Method::kJobRegister>(small_job("second")).ok());
    if (!old->replica().leading()) continue;
    ++believed;
    schema::JobSpecificRequest request;
    request.set_job_id("second");
    const auto read = old->call<Method::kJobGetJob>(request);
    EXPECT_TRUE(!read.ok() || read->has_job()) << "seed " << seed;
    schema::JobDeregisterRequest stop;
    stop.set_job_id("second");
    EXPECT_FALSE(old->call<Method::kJobDeregister>(stop).ok()) << "seed " << seed << ": nothing was stopped";
  }
  EXPECT_GT(believed, 0) << "no seed came to it";
}

TEST(Servers, WhoLosesItsPowerWhileItLeavesItsClusterJoinsAnew) {
  SimServers servers(8, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(servers.run_until(
      [&] { return leader->replica().snapshot().cluster_version() == state::newest_cluster_version(); }, 10s));
  ASSERT_TRUE(servers.run_until([&] { return all_know(servers, 3); }, 10s));
  SimServer& gone = leader == &servers[0] ? servers[1] : servers[0];
  schema::RaftPeerRequest peer;
  peer.set_id(gone.replica().identity().id);
  const auto removed = leader->call<Method::kOperatorRaftRemovePeerByID>(peer);
  ASSERT_TRUE(removed.ok()) << removed.error().message();
  // Its log has just been removed.
  ASSERT_TRUE(servers.run_until([&] { return gone.raft_disk().files().empty(); }, 60s));
  gone.cut_power();
  ASSERT_TRUE(gone.start({.expects = 3, .join = servers.addresses()})) << gone.failure;
  EXPECT_TRUE(servers.run_until([&] { return leader->replica().members().voters.size() == 3; }, 60s));
  EXPECT_NE(gone.replica().identity().id, peer.id());
}

TEST(Servers, WhoWasRemovedWhileItWasAwayNoticesToo) {
  SimServers servers(9, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(servers.run_until([&] { return all_know(servers, 3); }, 10s));
  SimServer& gone = leader == &servers[0] ? servers[1] : servers[0];
  schema::ServerForceLeaveRequest request;
  request.set_node("server-" + gone.ip().substr(7) + ".global");
  EXPECT_FALSE(leader->call<Method::kServerForceLeave>(request).ok()) << "it is alive";
  const std::string gone_id = gone.replica().identity().id;
  gone.cut_power();
  const server::ServerInfo away = *server::find_server(leader->replica().servers(), gone_id);
  ASSERT_TRUE(servers.run_until([&] { return !leader->replica().reaches(away); }, 60s));
  const auto left = leader->call<Method::kServerForceLeave>(request);
  ASSERT_TRUE(left.ok()) << left.error().message();
  ASSERT_TRUE(gone.start({.expects = 3, .join = servers.addresses()}));
  ASSERT_TRUE(servers.run_until([&] { return !gone.failure.empty(); }, 60s));
  gone.stop();
  ASSERT_TRUE(gone.start({.expects = 3, .join = servers.addresses()}));
  EXPECT_TRUE(servers.run_until([&] { return leader->replica().members().voters.size() == 3; }, 60s));
}

// While it was away others joined, and one of them leads.
TEST(Servers, WhoIsBehindHearsALeaderThatItHasNotHeardOf) {
  SimServers servers(12, 6);
  const std::vector<std::string> founders{"10.0.0.1", "10.0.0.2", "10.0.0.3"};
  const server::AutopilotRules keep_the_dead{.cleanup_dead_servers = false};
  for (size_t i = 0; i < 3; ++i)
    ASSERT_TRUE(servers[i].start({.expects = 3, .join = founders, .autopilot = keep_the_dead}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  ASSERT_TRUE(servers.run_until([&] { return all_know(servers, 3); }, 10s));
  servers[0].cut_power();
  for (size_t i = 3; i < 6; ++i) {
    ASSERT_TRUE(servers[i].start({.expects = 0, .join = founders, .autopilot = keep_the_dead}));
    ASSERT_TRUE(servers.run_until([&] { return servers[i].replica().metrics().engine.voter; }, 60s));
  }
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(servers.run_until([&] { return leader->replica().members().voters.size() == 6; }, 10s));
  schema::RaftPeerRequest peer;
  peer.set_id(servers[5].replica().identity().id);
  const auto handed = leader->call<Method::kOperatorTransferLeadershipToPeer>(peer);
  ASSERT_TRUE(handed.ok()) << handed.error().message();
  ASSERT_TRUE(servers[5].call<Method::kJobRegister>(small_job("meanwhile")).ok());
  ASSERT_TRUE(servers[0].start({.expects = 3, .join = founders})) << servers[0].failure;
  EXPECT_TRUE(servers.run_until([&] { return stored(servers[0], "meanwhile"); }, 60s));
}

// DHCP gives each another address, and only the names that they join by are still right.
TEST(Servers, AllMayComeBackAtOtherAddresses) {
  SimServers servers(13, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(leader->call<Method::kJobRegister>(small_job("before")).ok());
  ASSERT_TRUE(servers.run_until([&] { return all_know(servers, 3); }, 10s));
  for (size_t i = 0; i < 3; ++i) servers[i].stop();
  for (size_t i = 0; i < 3; ++i) servers[i].move("10.0.1." + std::to_string(i + 1));
  servers.start_all({.expects = 3});
  leader = servers.wait_for_leader(60s);
  ASSERT_NE(leader, nullptr);
  EXPECT_TRUE(stored(*leader, "before"));
  const auto rows_are_right = [&] {
    const auto rows = server::stored_servers(servers[0].replica().snapshot());
    return rows.size() == 3 &&
           std::ranges::all_of(rows, [](const auto& row) { return row.rpc_address.starts_with("10.0.1."); });
  };
  EXPECT_TRUE(servers.run_until(rows_are_right, 30s));
  // One alone, which the others' configuration does not name.
  SimServer& one = leader == &servers[0] ? servers[1] : servers[0];
  one.cut_power();
  one.move("10.0.2" + one.ip().substr(one.ip().rfind('.')));
  ASSERT_TRUE(leader->call<Method::kJobRegister>(small_job("meanwhile")).ok());
  ASSERT_TRUE(one.start({.expects = 3, .join = {leader->ip()}})) << one.failure;
  EXPECT_TRUE(servers.run_until([&] { return stored(one, "meanwhile"); }, 60s));
}

// Machines that only say whom they join: three are servers, the others work for them and take the place of one that is gone.
TEST(Servers, MachinesAreServersAsNeeded) {
  SimServers servers(10, 5);
  const SimServer::Options options{.expects = 3, .join = servers.addresses(), .as_needed = true};
  for (size_t i = 0; i < 5; ++i) ASSERT_TRUE(servers[i].start(options));
  ASSERT_NE(servers.wait_for_leader(10s), nullptr);
  const auto enrolled = [&] {
    size_t count = 0;
    for (size_t i = 0; i < 5; ++i) count += servers[i].up() && servers[i].replica().enrolled() ? 1 : 0;
    return count;
  };
  ASSERT_TRUE(servers.run_until([&] { return enrolled() == 3; }, 30s));
  servers.loop.run_for(3min);
  EXPECT_EQ(enrolled(), 3u);
  SimServer* client = nullptr;
  SimServer* server = nullptr;
  for (size_t i = 0; i < 5; ++i) (servers[i].replica().enrolled() ? server : client) = &servers[i];
  const auto done = client->call<Method::kJobRegister>(small_job("through-a-client"));
  EXPECT_TRUE(done.ok()) << done.error().message();
  server->cut_power();
  servers.loop.run_for(5min);
  EXPECT_EQ(enrolled(), 2u) << "it is expected back";
  EXPECT_TRUE(servers.run_until([&] { return enrolled() == 3; }, 15min)) << "it has been gone for ten minutes";
}

}  // namespace
}  // namespace steppe::cluster
