#include "agent/monitoring/node_loss/prediction.h"

#include <gmock/gmock.h>

#include "agent/monitoring/node_loss/effects.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/schema/codec.h"
#include "agent/schema/standby.pb.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/standby.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::node_loss {
namespace {

using std::chrono::minutes;
using testing::HasSubstr;

// Jobs start on node a. Node b has room for one instance.
class NodeLoss : public testing::Test, public scheduler::TestCluster {
 protected:
  NodeLoss() { write(cluster_settings::writes_for(snapshot(), {{&cluster_settings::kWaitForHomes, true}})); }

  std::string add_host(const std::string& name, int64_t memory_mb) {
    return add_node([&](schema::Node& node) {
      node.set_name(name);
      node.mutable_node_resources()->mutable_memory()->set_memory_mb(memory_mb);
      (*node.mutable_drivers())["docker"] = schema::DriverInfo(node.drivers().at("exec"));
    });
  }

  void write(const std::vector<schema::ItemWrite>& writes) {
    schema::LogItems command;
    command.mutable_writes()->Assign(writes.begin(), writes.end());
    apply(schema::LOG_ITEMS, command);
  }

  void start(const schema::Job& one) {
    set_eligible(b_, false);
    run(submit(one));
    for (const schema::Allocation& alloc : live(one.id())) report(alloc.id(), "running");
    set_eligible(b_, true);
  }

  void start_database(const std::string& failover) {
    schema::Job db = job("db", 1);
    (*db.mutable_meta())["steppe_failover"] = failover;
    schema::Task& task = *db.mutable_task_groups(0)->mutable_tasks(0);
    schema::Task mounting;
    ASSERT_TRUE(schema::read_json(R"({"Driver": "docker", "Config": {"mount": [{"source": "pg"}]}})", &mounting).ok());
    task.MergeFrom(mounting);
    start(db);

    home_.set_namespace_("default");
    home_.set_job_id("db");
    home_.set_task_group("web");
    home_.set_name("db.web[0]");
    home_.add_copies()->set_node_id(a_);
    schema::HomeData& data = *home_.mutable_copies(0)->add_data();
    data.set_kind(model::kNamedVolume);
    data.set_name("pg");
    write(volumes::home_writes(snapshot(), home_));
  }

  void copy_database(Duration age) {
    schema::Standby standby;
    *standby.mutable_instance() = volumes::instance_of(home_);
    standby.set_node_id(b_);
    standby.set_node_name("b");
    standby.set_copied_at(loop_.wall().unix_ns - age.count());
    standby.mutable_moment()->set_node_id(a_);
    *standby.mutable_moment()->add_volumes()->mutable_data() = home_.copies(0).data(0);
    write({tables::kStandbys.put(volumes::home_key(home_), standby)});
  }

  io::Task<void> ask(std::string node) {
    Result<schema::NodeLoss> answer = co_await predict(loop_, store(), servers_, std::move(node));
    loss_ = std::move(answer).value();
  }

  // The kinds of the effects before the node's removal.
  std::string without(const std::string& node) {
    io::Scope scope(loop_);
    scope.spawn(ask(node));
    loop_.run_for(std::chrono::seconds(5));

    std::string kinds;
    for (const schema::NodeLossEffect& effect : loss_.effects()) {
      if (effect.condition().kind() == kStaysListed.name) break;
      kinds += (kinds.empty() ? "" : " ") + effect.condition().kind();
    }
    return kinds;
  }

  SeededRng chance_{1};
  sim::SimLoop loop_{chance_};
  std::string a_ = add_host("a", 8000), b_ = add_host("b", 300);
  std::vector<server::MemberHealth> servers_;
  schema::Home home_;
  schema::NodeLoss loss_;
};

TEST_F(NodeLoss, JobsCompeteForTheRoomThatIsLeft) {
  schema::Job urgent = job("urgent", 1);
  urgent.set_priority(55);
  start(job("idle", 1));
  start(urgent);

  const uint64_t index = snapshot().index();
  ASSERT_EQ(without(a_), "no-room moves");
  EXPECT_EQ(loss_.effects(0).condition().job_id(), "idle");
  EXPECT_EQ(loss_.effects(1).to_node(), "b");
  EXPECT_EQ(without(b_), "");
  EXPECT_EQ(snapshot().index(), index);
}

TEST_F(NodeLoss, TheQuorumCountsVotersThatAnswer) {
  servers_.push_back({.server = {.name = "a"}, .voter = true});
  EXPECT_EQ(without(a_), "state-ends");
  EXPECT_EQ(without(b_), "");

  servers_.push_back({.server = {.name = "b"}, .voter = true});
  servers_.push_back({.server = {.name = "c"}});
  EXPECT_EQ(without(a_), "quorum-ends");
  servers_[2].voter = true;
  EXPECT_EQ(without(a_), "quorum-holds");

  servers_[1].unreachable_for = minutes(1);
  EXPECT_EQ(without(a_), "quorum-ends");
  EXPECT_EQ(without(b_), "quorum-holds");
}

TEST_F(NodeLoss, DataLosesWhatItsCopyLacks) {
  start_database("manual");
  EXPECT_EQ(without(a_), "lost-for-good waits-for-data");

  copy_database(minutes(4));
  ASSERT_EQ(without(a_), "needs-failover waits-for-data");
  EXPECT_EQ(std::chrono::round<minutes>(Duration(loss_.effects(0).loss())), minutes(4));
  EXPECT_THAT(loss_.effects(0).condition().next_step(), HasSubstr("steppe job home failover"));
  for (const schema::AdvicePart& part : loss_.effects(0).condition().advice()) EXPECT_FALSE(part.command().has_call());
  EXPECT_EQ(without(b_), "copy-ends");

  set_status(a_, "down");
  EXPECT_EQ(without(b_), "lost-for-good");
}

TEST_F(NodeLoss, AnAutomaticFailoverNeedsAFreshCopyAndRoom) {
  start_database("auto");
  copy_database(minutes(60));
  EXPECT_EQ(without(a_), "needs-failover waits-for-data");
  copy_database(minutes(1));
  EXPECT_EQ(without(a_), "fails-over waits-for-data");

  set_eligible(b_, false);
  EXPECT_EQ(without(a_), "no-room fails-over waits-for-data");
}

TEST_F(NodeLoss, AGroupThatDoesNotWaitStartsEmpty) {
  write(cluster_settings::writes_for(snapshot(), {{&cluster_settings::kWaitForHomes, false}}));
  start_database("manual");
  EXPECT_EQ(without(a_), "lost-for-good starts-empty");
}

TEST_F(NodeLoss, OnlyStaticPortsAreAddresses) {
  schema::Job web = job("web", 1);
  schema::NetworkResource& network = *web.mutable_task_groups(0)->add_networks();
  network.add_dynamic_ports()->set_label("metrics");
  network.add_reserved_ports()->set_label("http");
  network.mutable_reserved_ports(0)->set_value(80);
  start(web);

  ASSERT_EQ(without(a_), "address-ends moves");
  EXPECT_THAT(loss_.effects(0).addresses(), testing::ElementsAre("10.0.0.1:80"));
}

}  // namespace
}  // namespace steppe::node_loss
