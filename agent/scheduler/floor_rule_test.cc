#include "agent/scheduler/floor/floor_rule.h"

#include <gmock/gmock.h>

#include "agent/model/group_data.h"
#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/state/floor/node_floor.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "init/base/version.h"

namespace steppe::scheduler {
namespace {

// Jobs are begun on `old_` while it is current. The servers' upgrade then leaves it below the floor.
class FloorRule : public testing::Test, public TestCluster {
 protected:
  // The state stores why an allocation was stopped only from a cluster version on.
  FloorRule() {
    schema::LogClusterVersion command;
    command.set_version(state::newest_cluster_version());
    apply(schema::LOG_CLUSTER_VERSION, command);
  }

  void set_version(std::string_view version) {
    schema::LogNodeRegister command;
    schema::Node& node = *command.mutable_node() = volumes::find_node(snapshot(), old_)->decode();
    (*node.mutable_attributes())[state::kAgentVersionAttribute] = version;
    node.set_computed_class(model::computed_class(node));
    apply(schema::LOG_NODE_REGISTER, command);
    set_status(old_, "ready");
  }

  void begin(const schema::Job& spec) {
    job_ = spec;
    run(submit(job_));
    for (const schema::Allocation& alloc : live(job_.id())) report(alloc.id(), "running");
    set_version("0.2.0");
  }

  Outcome look() { return run(evaluation(job_.id(), job_.type(), "node-update")); }

  Outcome change_task() {
    (*job_.mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["RELEASE"] += "x";
    return run(submit(job_));
  }

  Outcome lose_and_return() {
    const std::vector<schema::Allocation> before = live(job_.id());
    set_status(old_, "down");
    look();
    EXPECT_EQ(versions_on(old_), "");
    for (const schema::Allocation& alloc : before) {
      if (alloc.node_id() == old_) report(alloc.id(), "complete");
    }
    set_status(old_, "ready");
    return look();
  }

  void make_home() {
    schema::Home home;
    home.set_namespace_("default");
    home.set_job_id(job_.id());
    home.set_task_group("web");
    home.set_name(job_.id() + ".web[0]");
    home.add_copies()->set_node_id(old_);
    home.mutable_copies(0)->add_data()->set_kind(model::kStickyDisk);

    schema::LogItems command;
    for (const schema::ItemWrite& write : volumes::home_writes(snapshot(), home)) *command.add_writes() = write;
    apply(schema::LOG_ITEMS, command);
  }

  // One digit for each live allocation.
  std::string versions_on(const std::string& node) {
    std::string versions;
    for (const schema::Allocation& alloc : live(job_.id())) {
      if (alloc.node_id() == node) versions += std::to_string(alloc.job().version());
    }
    return versions;
  }

  static bool blames_floor(const Outcome& outcome) {
    const auto& failed = outcome.eval.failed_tg_allocs();
    return failed.contains("web") && failed.at("web").constraint_filtered().contains(kBelowFloor);
  }

  static schema::Job sticky_job() {
    schema::Job spec = job("app", 1);
    spec.mutable_task_groups(0)->mutable_ephemeral_disk()->set_sticky(true);
    return spec;
  }

  const std::string old_ = add_node();
  schema::Job job_;
};

TEST_F(FloorRule, NewWorkWaitsForTheUpgrade) {
  set_version("0.2.0");
  for (const char* type : {"service", "batch", "system", "sysbatch"}) {
    EXPECT_TRUE(blames_floor(run(submit(job(type, 1, type))))) << type;
    EXPECT_TRUE(live(type).empty()) << type;
  }

  set_version(std::string(kReleaseVersion) + "+g1a2b3c4d");
  for (const char* type : {"service", "batch", "system"}) {
    run(evaluation(type, type, "node-update"));
    EXPECT_EQ(live(type).size(), 1U) << type;
  }
}

TEST_F(FloorRule, AFailedOrLostInstanceIsReplacedAndNoneIsAdded) {
  begin(job("app", 1));
  const std::string first = live("app").at(0).id();
  report(first, "failed", true);
  now = now + std::chrono::minutes(1);
  look();
  EXPECT_EQ(live("app").at(0).previous_allocation(), first);

  job_.mutable_task_groups(0)->set_count(2);
  EXPECT_TRUE(blames_floor(run(submit(job_))));
  EXPECT_EQ(versions_on(old_), "1");
  EXPECT_TRUE(blames_floor(lose_and_return()));
  EXPECT_EQ(versions_on(old_), "1");
}

TEST_F(FloorRule, ARefusedInstanceDoesNotHoldUpAReplacement) {
  set_eligible(old_, false);
  const std::string other = add_node();
  job_ = job("app", 1);
  run(submit(job_));
  set_eligible(other, false);
  set_eligible(old_, true);
  begin(job("app", 2));

  set_status(other, "down");
  lose_and_return();
  ASSERT_EQ(live("app").size(), 1U);
  EXPECT_EQ(live("app")[0].name(), "app.web[1]");
}

TEST_F(FloorRule, ANewVersionWaitsAndTheOldOneComesBack) {
  begin(job("app", 1));
  EXPECT_TRUE(blames_floor(change_task()));
  EXPECT_EQ(versions_on(old_), "0");
  EXPECT_TRUE(lose_and_return().blocked);
  EXPECT_EQ(versions_on(old_), "0");

  const std::string other = add_node();
  look();
  EXPECT_EQ(versions_on(old_) + "," + versions_on(other), ",1");
}

TEST_F(FloorRule, ANewVersionDoesNotLeaveItsData) {
  begin(sticky_job());
  make_home();
  const std::string other = add_node();
  EXPECT_TRUE(blames_floor(change_task()));
  EXPECT_EQ(versions_on(old_) + "," + versions_on(other), "0,");

  set_version(kReleaseVersion);
  look();
  EXPECT_EQ(versions_on(old_) + "," + versions_on(other), "1,");
}

TEST_F(FloorRule, AHomeShowsWhatItRanOnceTheAllocationsAreCollected) {
  set_version("0.2.0");
  job_ = sticky_job();
  EXPECT_TRUE(blames_floor(run(submit(job_))));
  make_home();
  look();
  EXPECT_EQ(versions_on(old_), "0");
}

TEST_F(FloorRule, GroupsThatStayTogetherComeBackTogether) {
  schema::Job spec = job("app", 1);
  (*spec.mutable_meta())[job_settings::kTogether.key] = "true";
  schema::TaskGroup second = spec.task_groups(0);
  second.set_name("db");
  *spec.add_task_groups() = second;

  begin(spec);
  lose_and_return();
  EXPECT_EQ(versions_on(old_), "00");
}

TEST_F(FloorRule, ASystemJobStaysAsItWasAndReachesTheOtherNodes) {
  const std::string other = add_node();
  begin(job("app", 1, "system"));
  EXPECT_TRUE(change_task().eval.failed_tg_allocs().empty());
  EXPECT_EQ(versions_on(old_) + "," + versions_on(other), "0,1");
  lose_and_return();
  EXPECT_EQ(versions_on(old_), "0");

  for (const schema::Allocation& alloc : live("app")) {
    if (alloc.node_id() == old_) report(alloc.id(), "failed", true);
  }
  look();
  EXPECT_EQ(versions_on(old_), "0");

  set_version(kReleaseVersion);
  look();
  EXPECT_EQ(versions_on(old_), "1");
}

TEST_F(FloorRule, ASystemJobStopsWhereItsAuthorExcludesIt) {
  begin(job("app", 1, "system"));
  const auto demand = [&](const char* target) {
    schema::Constraint& constraint = *job_.add_constraints();
    constraint.set_l_target(target);
    constraint.set_operand("is_set");
    change_task();
    return versions_on(old_);
  };

  EXPECT_EQ(demand("${attr.steppe.job_features}"), "0");
  EXPECT_EQ(demand("${meta.rack}"), "");
}

}  // namespace
}  // namespace steppe::scheduler
