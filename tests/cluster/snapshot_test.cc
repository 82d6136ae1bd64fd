// The state as a file, and the recovery of a cluster whose quorum is lost, with whole servers.
#include <gtest/gtest.h>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/membership/recovery.h"
#include "agent/state/tables/tables.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;

bool knows(SimServer& server, const std::string& id) {
  return server.up() && server.replica().snapshot().job("default", id).has_value();
}

class Snapshots : public testing::Test {
 protected:
  void found(size_t count = 3) {
    for (size_t i = 0; i < count; ++i) ASSERT_TRUE(servers_[i].start(as_founder()));
    ASSERT_NE(servers_.wait_for_leader(), nullptr);
  }
  SimServer::Options as_founder() { return {.expects = 3, .join = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}}; }
  SimServer& follower() {
    SimServer* leader = servers_.wait_for_leader();
    return leader == &servers_[0] ? servers_[1] : servers_[0];
  }
  static Outcome<std::string> saved(SimServer& server, bool stale = false) { return server.save_snapshot(stale); }
  static Outcome<> restored(SimServer& server, std::string file) { return server.restore_snapshot(std::move(file)); }
  void add(const std::string& job) {
    const auto done = servers_.wait_for_leader()->call<Method::kJobRegister>(small_job(job));
    ASSERT_TRUE(done.ok()) << done.error().message();
  }
  bool all_know(const std::string& job, bool wanted = true) {
    return servers_.run_until(
        [&] {
          for (size_t i = 0; i < servers_.size(); ++i) {
            if (servers_[i].up() && knows(servers_[i], job) != wanted) return false;
          }
          return true;
        },
        30s);
  }

  SimServers servers_{21, 4};
};

TEST_F(Snapshots, GoOutAndInThroughAnyServer) {
  found();
  add("saved");
  const Outcome<std::string> file = saved(follower());
  ASSERT_TRUE(file.ok()) << file.error().message();
  add("later");
  ASSERT_TRUE(all_know("later"));
  const uint64_t before = servers_.wait_for_leader()->replica().snapshot().index();
  const Outcome<> done = restored(follower(), *file);
  ASSERT_TRUE(done.ok()) << done.error().message();
  EXPECT_TRUE(all_know("later", false));
  EXPECT_TRUE(all_know("saved"));
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_GT(servers_[i].replica().snapshot().index(), before);
    EXPECT_EQ(servers_[i].replica().servers().size(), 3u);
  }
  add("goes-on");
  EXPECT_TRUE(all_know("goes-on"));
  // A reader that waited for a change gets an index above all that it has seen.
  schema::JobSpecificRequest read;
  read.set_job_id("saved");
  const auto job = follower().call<Method::kJobGetJob>(read);
  ASSERT_TRUE(job.ok());
  EXPECT_GT(job->meta().index(), before);
}

TEST_F(Snapshots, ADamagedFileChangesNothing) {
  found();
  add("saved");
  std::string file = *saved(follower());
  add("later");
  const Outcome<> cut = restored(follower(), file.substr(0, file.size() - 9));
  ASSERT_FALSE(cut.ok());
  EXPECT_TRUE(cut.error().message().contains("nothing has changed")) << cut.error().message();
  file[file.size() / 2] ^= 1;
  ASSERT_FALSE(restored(follower(), file).ok());
  EXPECT_TRUE(all_know("later"));
  for (size_t i = 0; i < 3; ++i) {
    size_t left = 0;
    servers_[i].replica().snapshot().each_item(tables::kRestoreSlices, {}, state::Order::kForward,
                                               [&](const state::ItemView&) { return ++left, true; });
    EXPECT_EQ(left, 0u) << "what came in is forgotten";
  }
}

TEST_F(Snapshots, WithoutALeaderOnlyStaleOnesAreSaved) {
  found();
  add("saved");
  ASSERT_TRUE(all_know("saved"));
  servers_[1].cut_power();
  servers_[2].cut_power();
  servers_.loop.run_for(10s);
  EXPECT_EQ(saved(servers_[0]).error().message(), "No cluster leader");
  const Outcome<std::string> file = saved(servers_[0], true);
  ASSERT_TRUE(file.ok()) << file.error().message();
  // It is of use to a new cluster, whose indexes then go on from the saved ones.
  const uint64_t index = servers_[0].replica().snapshot().index();
  SimServers fresh(5, 1);
  ASSERT_TRUE(fresh[0].start({.expects = 1}));
  ASSERT_NE(fresh.wait_for_leader(), nullptr);
  const Outcome<> out = restored(fresh[0], *file);
  ASSERT_TRUE(out.ok()) << out.error().message();
  EXPECT_TRUE(knows(fresh[0], "saved"));
  EXPECT_GT(fresh[0].replica().snapshot().index(), index);
  const auto more = fresh[0].call<Method::kJobRegister>(small_job("more"));
  ASSERT_TRUE(more.ok()) << more.error().message();
  // And so after a start from its disk.
  const uint64_t last = fresh[0].replica().snapshot().index();
  fresh[0].cut_power();
  ASSERT_TRUE(fresh[0].start({.expects = 1})) << fresh[0].failure;
  ASSERT_NE(fresh.wait_for_leader(), nullptr);
  EXPECT_TRUE(knows(fresh[0], "saved") && knows(fresh[0], "more"));
  EXPECT_GE(fresh[0].replica().snapshot().index(), last);
}

class Recovery : public Snapshots {
 protected:
  struct Found {
    std::optional<Result<>> done;
    uint64_t last_index = 0;
  };
  static io::Task<void> run(SimServer& server, io::Loop& loop, Rng& rng, Found& out) {
    const auto directory = server.disk().mount();
    const auto raft = server.raft_disk().mount();
    auto stopped = co_await server::StoppedServer::open(loop, rng, *directory, *raft);
    if (!stopped.ok()) {
      out.done = stopped.error();
      co_return;
    }
    out.last_index = (*stopped)->last_index();
    const Result<> recovered = co_await (*stopped)->recover();
    co_await (*stopped)->close();
    out.done = recovered;
  }
  Result<> recover(SimServer& server) {
    Found found;
    io::start_root(servers_.loop, run(server, servers_.loop, servers_.rng, found), [] {});
    if (!servers_.run_until([&] { return found.done.has_value(); }, 60s)) return Error(Code::kTimeout, "it hangs");
    return *found.done;
  }
};

TEST_F(Recovery, TheLastServerBecomesAClusterThatOthersJoin) {
  found();
  add("kept");
  ASSERT_TRUE(all_know("kept"));
  const std::string old = servers_[0].replica().identity().cluster_id;
  for (size_t i = 0; i < 3; ++i) servers_[i].cut_power();
  const Result<> done = recover(servers_[0]);
  ASSERT_TRUE(done.ok()) << done.error().message();
  ASSERT_TRUE(servers_[0].start(as_founder())) << servers_[0].failure;
  ASSERT_EQ(servers_.wait_for_leader(), &servers_[0]) << "without the others";
  EXPECT_TRUE(knows(servers_[0], "kept"));
  EXPECT_NE(servers_[0].replica().identity().cluster_id, old);
  add("after");
  ASSERT_TRUE(servers_[3].start({.expects = 0, .join = {"10.0.0.1"}}));
  EXPECT_TRUE(servers_.run_until(
      [&] { return knows(servers_[3], "after") && servers_[3].replica().metrics().engine.voter; }, 60s));
}

// Two of three are a quorum of the old cluster: they must not go on beside the new one.
TEST_F(Recovery, ThoseThatComeBackGiveWayAndJoin) {
  found();
  add("kept");
  ASSERT_TRUE(all_know("kept"));
  servers_[0].cut_power();
  ASSERT_NE(servers_.wait_for_leader(), nullptr);
  add("unseen");
  servers_[1].cut_power();
  servers_[2].cut_power();
  ASSERT_TRUE(recover(servers_[0]).ok());
  ASSERT_TRUE(servers_[0].start(as_founder())) << servers_[0].failure;
  ASSERT_EQ(servers_.wait_for_leader(), &servers_[0]);
  add("after");
  for (size_t i = 1; i < 3; ++i) ASSERT_TRUE(servers_[i].start(as_founder())) << servers_[i].failure;
  bool led = false;
  const auto gone = [&] {
    led = led || servers_[1].replica().leading() || servers_[2].replica().leading();
    return !servers_[1].failure.empty() && !servers_[2].failure.empty();
  };
  ASSERT_TRUE(servers_.run_until(gone, 60s)) << servers_[1].failure << " / " << servers_[2].failure;
  EXPECT_FALSE(led) << "nobody was served from the old state";
  EXPECT_TRUE(servers_[1].failure.contains("recovered without it")) << servers_[1].failure;
  size_t kept = 0;
  for (const auto& [name, inode] : servers_[1].disk().files())
    kept += name.starts_with("left-") && name.ends_with(".snap");
  EXPECT_EQ(kept, 1u) << "with what the other one had not";
  for (size_t i = 1; i < 3; ++i) {
    servers_[i].stop();
    ASSERT_TRUE(servers_[i].start(as_founder())) << servers_[i].failure;
  }
  const auto joined = [&](SimServer& server) {
    return knows(server, "after") && server.replica().metrics().engine.voter;
  };
  EXPECT_TRUE(servers_.run_until([&] { return joined(servers_[1]) && joined(servers_[2]); }, 120s));
  EXPECT_EQ(servers_[2].replica().identity().cluster_id, servers_[0].replica().identity().cluster_id);
  EXPECT_FALSE(knows(servers_[1], "unseen"));
}

// Wherever the power goes: the next try goes on, and no start in between brings a server of the old cluster.
TEST_F(Recovery, MayBeCutAnywhere) {
  found();
  add("kept");
  ASSERT_TRUE(all_know("kept"));
  const std::string old_id = servers_[0].replica().identity().cluster_id;
  for (size_t i = 0; i < 3; ++i) servers_[i].cut_power();
  bool whole = false;
  size_t cuts = 0;
  for (int allowed = 0; !whole && allowed < 1000; allowed += allowed < 30 ? 2 : 11) {
    int left = allowed;
    const auto count = [&](auto&&...) {
      if (left-- == 0) {
        servers_[0].disk().crash();
        servers_[0].raft_disk().crash();
      }
    };
    servers_[0].disk().on_operation = count;
    servers_[0].raft_disk().on_operation = count;
    const Result<> done = recover(servers_[0]);
    servers_[0].disk().on_operation = servers_[0].raft_disk().on_operation = {};
    whole = done.ok();
    if (whole) break;
    ++cuts;
    if (servers_[0].start({.expects = 3, .join = {}})) {
      servers_.loop.run_for(5s);
      EXPECT_EQ(servers_[0].replica().identity().cluster_id == old_id, !servers_[0].replica().leading()) << allowed;
    }
    servers_[0].cut_power();
  }
  ASSERT_TRUE(whole);
  EXPECT_GT(cuts, 5u);
  ASSERT_TRUE(servers_[0].start(as_founder())) << servers_[0].failure;
  ASSERT_EQ(servers_.wait_for_leader(), &servers_[0]);
  EXPECT_TRUE(knows(servers_[0], "kept"));
}

}  // namespace
}  // namespace steppe::cluster
