// The rules of standby copies on a real store, with the real scheduler.
#include "agent/server/standby/standby_rules.h"

#include <gmock/gmock.h>

#include "agent/model/disks/disk_fault.h"
#include "agent/model/edge.h"
#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/standby/failover.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using Need = StandbyPlan::Need;

// The job "db" runs on node a with a named volume, of which node b has a copy.
class StandbyRules : public testing::Test, public scheduler::TestCluster {
 protected:
  void begin(const std::map<std::string, std::string>& meta = {}, const std::function<void(schema::Node&)>& of_a = {}) {
    write(cluster_settings::writes_for(snapshot(), {{&cluster_settings::kStandbyCopies, 1}}));

    db_.mutable_meta()->insert(meta.begin(), meta.end());
    schema::Task& task = *db_.mutable_task_groups(0)->mutable_tasks(0);
    task.set_driver("docker");
    (*task.mutable_config())["volume_driver"].set_text("local");
    (*task.mutable_config())["volumes"].set_text("pg:/data");
    a_ = add_host(of_a);
    run(submit(db_));
    alloc_ = live("db").at(0).id();
    report(alloc_, "running");
    b_ = add_host();

    home_.set_namespace_("default");
    home_.set_job_id("db");
    home_.set_task_group("web");
    home_.set_name("db.web[0]");
    start_on(a_);
    *standby_.mutable_instance() = volumes::instance_of(home_);
    standby_.set_node_id(b_);
    standby_.mutable_moment()->set_node_id(a_);
    *standby_.mutable_moment()->add_volumes()->mutable_data() = home_.copies(0).data(0);
    standby_.mutable_moment()->mutable_volumes(0)->set_has_files(true);
    write({tables::kStandbys.put(key(), standby_)});
  }

  std::string add_host(const std::function<void(schema::Node&)>& change = {}) {
    return add_node([&](schema::Node& node) {
      const schema::DriverInfo healthy = node.drivers().at("exec");
      (*node.mutable_drivers())["docker"] = healthy;
      (*node.mutable_attributes())[volumes::kTakesStandbyAttribute] = "true";
      if (change) change(node);
    });
  }

  void write(const std::vector<schema::ItemWrite>& writes) {
    schema::LogItems command;
    command.mutable_writes()->Assign(writes.begin(), writes.end());
    apply(schema::LOG_ITEMS, command);
  }

  void start_on(const std::string& node) {
    schema::HomeCopy& copy = *home_.add_copies();
    copy.set_node_id(node);
    copy.set_alloc_id(alloc_);
    copy.add_data()->set_kind(model::kNamedVolume);
    copy.mutable_data(0)->set_name("pg");
    volumes::make_newest(home_, node, 1);
    write(volumes::home_writes(snapshot(), home_));
  }

  std::string key() const { return volumes::home_key(home_); }
  StandbyPlan plan() { return plan_standby(snapshot(), key(), standby_); }
  Result<> lease() { return check_lease(snapshot(), *volumes::find_alloc(snapshot(), alloc_)); }

  schema::Job db_ = job("db", 1);
  std::string a_, b_, alloc_;
  schema::Home home_;
  schema::Standby standby_;
};

TEST_F(StandbyRules, TheDefaultCopiesANamedVolumeUpToItsLimit) {
  begin();
  ASSERT_EQ(plan().need, Need::kRefresh);
  EXPECT_EQ(plan().request.max_bytes(), Bytes::gib(10).count);
  EXPECT_EQ(Duration(plan().request.max_pause()), 250ms);
  EXPECT_TRUE(plan().request.volumes(0).has_files());
}

TEST_F(StandbyRules, TheWaitForACopyIsKnownFromTheState) {
  begin({{job_settings::kStandby.key, "2m"}});
  const WallTime placed{volumes::find_alloc(snapshot(), alloc_)->create_time()};
  EXPECT_EQ(time_without_copy(snapshot(), plan(), {}, placed + 40s), 40s);
  EXPECT_EQ(time_without_copy(snapshot(), plan(), {}, placed + -1h), 0s);

  standby_.set_copied_at((placed + 30s).unix_ns);
  EXPECT_EQ(time_without_copy(snapshot(), plan(), standby_, placed + 40s), 10s);
  EXPECT_EQ(time_without_copy(snapshot(), plan(), standby_, placed + 1h), 2min);
}

TEST_F(StandbyRules, AnEdgeNodeIsLeftAloneUnlessTheJobAsks) {
  begin({}, [](schema::Node& node) { model::describe_edge({.enabled = true}, node); });
  EXPECT_EQ(plan().need, Need::kDelete);

  (*db_.mutable_meta())[job_settings::kStandby.key] = "on";
  submit(db_);
  EXPECT_EQ(plan().need, Need::kRefresh);
  EXPECT_EQ(plan().request.max_bytes(), 0U);
}

TEST_F(StandbyRules, ACopyThatIsTurnedOffStaysWhileItsHomeIsDown) {
  begin({{job_settings::kStandby.key, "off"}});
  set_status(a_, "down");
  EXPECT_EQ(plan().need, Need::kKeep);
  set_status(a_, "ready");
  EXPECT_EQ(plan().need, Need::kDelete);
}

TEST_F(StandbyRules, AFailingDiskIsNoSource) {
  const model::FailingDisk disk{model::DiskFault::kUnreadable, "EIO", "other"};
  begin({}, [&](schema::Node& node) { model::describe_volume_disks({disk}, node); });
  EXPECT_EQ(plan().need, Need::kKeep);
  EXPECT_THAT(plan().unfit, HasSubstr("is failing"));
}

TEST_F(StandbyRules, AStartWithoutTheDataIsNoSourceUntilTheOwnerHasChosen) {
  begin();
  start_on(add_host());
  EXPECT_THAT(plan().unfit, HasSubstr("has started without its data"));

  volumes::copy_on(home_, a_)->set_released(true);
  write(volumes::home_writes(snapshot(), home_));
  EXPECT_EQ(plan().need, Need::kRefresh);
}

TEST_F(StandbyRules, CopiesGoOnlyWhereTheJobCouldRun) {
  begin();
  add_host([](schema::Node& node) { node.set_node_pool("other"); });
  add_host([](schema::Node& node) { node.mutable_attributes()->erase(volumes::kTakesStandbyAttribute); });
  add_host([](schema::Node& node) { node.mutable_drivers()->erase("docker"); });
  add_host([](schema::Node& node) { model::describe_edge({.enabled = true}, node); });
  const std::string larger =
      add_host([](schema::Node& node) { node.mutable_node_resources()->mutable_memory()->set_memory_mb(64'000); });
  EXPECT_THAT(standby_candidates(snapshot(), plan(), standby_), ElementsAre(b_, larger));

  set_eligible(b_, false);
  EXPECT_THAT(standby_candidates(snapshot(), plan(), standby_), ElementsAre(larger));
}

TEST_F(StandbyRules, OnlyALeasedInstanceFailsOverByItself) {
  begin();
  set_status(a_, "down");
  EXPECT_FALSE(automatic_failover(snapshot(), plan(), key()));

  // The allocation on the silent node is still that of the version without a lease.
  (*db_.mutable_meta())[job_settings::kFailover.key] = "auto";
  submit(db_);
  EXPECT_FALSE(automatic_failover(snapshot(), plan(), key()));
}

TEST_F(StandbyRules, APlannedStopFailsOverOnlyToACopyFromAfterIt) {
  begin({{job_settings::kFailover.key, "20s"}});
  EXPECT_FALSE(uncopied_stop(snapshot(), home_, standby_));

  report(alloc_, "complete");
  set_status(a_, "down");
  const std::optional<WallTime> stopped_at = uncopied_stop(snapshot(), home_, standby_);
  ASSERT_TRUE(stopped_at);
  EXPECT_FALSE(automatic_failover(snapshot(), plan(), key()));

  standby_.set_copied_at(stopped_at->unix_ns);
  write({tables::kStandbys.put(key(), standby_)});
  EXPECT_TRUE(automatic_failover(snapshot(), plan(), key()));
}

TEST_F(StandbyRules, ARolloutsRebootIsWaitedOutUntilItGivesTheNodeUp) {
  begin({{job_settings::kFailover.key, "20s"}});
  auto stay = tables::kNodeStays.find_or_new(snapshot(), a_).row;
  stay.add_alloc_ids(alloc_);
  write({tables::kNodeStays.put(a_, stay)});
  set_status(a_, "down");
  EXPECT_FALSE(automatic_failover(snapshot(), plan(), key()));

  write({tables::kNodeStays.erase(a_)});
  EXPECT_TRUE(automatic_failover(snapshot(), plan(), key()));
}

TEST_F(StandbyRules, AFailoverEndsTheLease) {
  begin({{job_settings::kFailover.key, "20s"}});
  EXPECT_FALSE(automatic_failover(snapshot(), plan(), key()));
  EXPECT_EQ(open_leases(snapshot(), standby_.instance()).longest, 20s);
  EXPECT_TRUE(lease().ok());

  set_status(a_, "down");
  const std::optional<schema::Failover> failover = automatic_failover(snapshot(), plan(), key());
  ASSERT_TRUE(failover);
  EXPECT_EQ(failover->node_id(), b_);
  EXPECT_FALSE(failover->replace());

  SeededRng rng(1);
  write({begin_failover(snapshot(), standby_.instance(), *failover, rng).value()});
  EXPECT_THAT(lease().error().message(), HasSubstr("is failing over"));
  EXPECT_THAT(begin_failover(snapshot(), standby_.instance(), *failover, rng).error().message(), HasSubstr("already"));
}

}  // namespace
}  // namespace steppe::server
