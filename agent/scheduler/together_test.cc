#include <gmock/gmock.h>

#include <map>
#include <set>

#include "agent/model/groups/start_order.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/test_cluster.h"

namespace steppe::scheduler {
namespace {

class TogetherTest : public testing::Test {
 protected:
  // Three groups of 256 MB each.
  static schema::Job shop(int64_t instances = 1, std::string_view type = "service") {
    schema::Job job = TestCluster::job("shop", instances, type);
    (*job.mutable_meta())[job_settings::kTogether.key] = "true";
    (*job.mutable_meta())[job_settings::kInstances.key] = std::to_string(instances);
    for (const char* name : {"db", "cache"}) {
      schema::TaskGroup group = job.task_groups(0);
      group.set_name(name);
      *job.add_task_groups() = std::move(group);
    }
    return job;
  }

  static void change_task(schema::Job& job, int group) {
    (*job.mutable_task_groups(group)->mutable_tasks(0)->mutable_env())["VERSION"] += "x";
  }

  std::string add_node(int64_t memory_mb, const std::string& rack = "a") {
    return cluster_.add_node([&](schema::Node& node) {
      node.mutable_node_resources()->mutable_memory()->set_memory_mb(memory_mb);
      (*node.mutable_meta())["rack"] = rack;
    });
  }

  static void need_rack(schema::TaskGroup& group, const std::string& rack) {
    schema::Constraint& constraint = *group.add_constraints();
    constraint.set_l_target("${meta.rack}");
    constraint.set_operand("=");
    constraint.set_r_target(rack);
  }

  // The number of allocations on each node.
  std::map<std::string, int> spread() {
    std::map<std::string, int> counts;
    for (const schema::Allocation& alloc : cluster_.live("shop")) ++counts[alloc.node_id()];
    return counts;
  }

  std::string alloc_of(std::string_view group) {
    const std::vector<schema::Allocation> live = cluster_.live("shop");
    const auto found = std::ranges::find(live, group, &schema::Allocation::task_group);
    return found == live.end() ? "" : found->id();
  }

  using Spread = std::map<std::string, int>;
  TestCluster cluster_;
};

TEST_F(TogetherTest, NothingIsPlacedUntilOneNodeHasRoomForAll) {
  add_node(600);
  add_node(600);
  const Outcome refused = cluster_.run(cluster_.submit(shop()));
  EXPECT_EQ(spread(), Spread());
  EXPECT_TRUE(refused.blocked.has_value());
  EXPECT_EQ(refused.eval.failed_tg_allocs().at("db").dimension_exhausted().at("memory"), 2);

  const std::string large = add_node(800);
  cluster_.run(cluster_.evaluation("shop", "service", "node-update"));
  EXPECT_EQ(spread(), (Spread{{large, 3}}));
}

TEST_F(TogetherTest, AnUpdateStaysBesideTheOthersAndWaitsForRoomThere) {
  const std::string small = add_node(800);
  schema::Job job = shop();
  cluster_.run(cluster_.submit(job));
  add_node(8000);
  const std::string db = alloc_of("db");
  const std::string first_web = alloc_of("web");

  change_task(job, 0);
  cluster_.run(cluster_.submit(job));
  const std::string second_web = alloc_of("web");
  EXPECT_NE(second_web, first_web);
  EXPECT_EQ(alloc_of("db"), db);

  job.mutable_task_groups(0)->mutable_tasks(0)->mutable_resources()->set_memory_mb(1000);
  EXPECT_TRUE(cluster_.run(cluster_.submit(job)).blocked.has_value());
  EXPECT_EQ(alloc_of("web"), second_web);
  EXPECT_EQ(spread(), (Spread{{small, 3}}));
}

TEST_F(TogetherTest, OneGroupsConstraintMovesAll) {
  const std::string first = add_node(8000, "a");
  schema::Job job = shop();
  cluster_.run(cluster_.submit(job));

  need_rack(*job.mutable_task_groups(2), "b");
  cluster_.run(cluster_.submit(job));
  EXPECT_EQ(spread(), (Spread{{first, 3}})) << "no node can take them yet";

  const std::string second = add_node(8000, "b");
  cluster_.run(cluster_.evaluation("shop", "service", "node-update"));
  EXPECT_EQ(spread(), (Spread{{second, 3}}));
}

TEST_F(TogetherTest, ASystemJobLeavesOutNodesThatCannotTakeAllGroups) {
  const std::string fits = add_node(800, "b");
  add_node(600, "b");
  add_node(8000, "a");
  schema::Job job = shop(1, "system");
  need_rack(*job.mutable_task_groups(1), "b");

  cluster_.run(cluster_.submit(job));
  EXPECT_EQ(spread(), (Spread{{fits, 3}}));
}

TEST_F(TogetherTest, NoInstanceIsEverSplit) {
  for (int i = 0; i < 5; ++i) add_node(1700);
  schema::Job job = shop(3);
  cluster_.run(cluster_.submit(job));
  EXPECT_EQ(spread().size(), 3U) << "instances spread";

  SeededRng rng(7);
  for (int round = 0; round < 100; ++round) {
    const std::vector<schema::Allocation> before = cluster_.live("shop");
    ASSERT_EQ(before.size(), 9U) << round;
    const schema::Allocation& victim = before[rng.below(before.size())];
    const uint64_t event = rng.below(3);
    if (event == 0) cluster_.set_status(victim.node_id(), "down");
    if (event == 1) cluster_.set_eligible(victim.node_id(), false);

    change_task(job, static_cast<int>(rng.below(3)));
    cluster_.run(cluster_.submit(job));
    cluster_.set_status(victim.node_id(), "ready");
    cluster_.set_eligible(victim.node_id(), true);
    for (const auto& alloc : cluster_.snapshot().allocs_by_job("default", "shop", state::Incarnation::kAny)) {
      if (alloc.terminal() && !alloc.client_terminal()) cluster_.report(alloc.id().text(), "complete");
    }

    std::map<uint64_t, std::set<std::string>> nodes;
    for (const schema::Allocation& alloc : cluster_.live("shop"))
      nodes[model::instance_of_alloc(job, alloc.name())].insert(alloc.node_id());
    for (const auto& [instance, used] : nodes) ASSERT_EQ(used.size(), 1U) << round;
  }
}

TEST_F(TogetherTest, AnUpdateWaitsForThatOfTheGroupsBeforeIt) {
  add_node(8000);
  schema::Job job = shop();
  for (schema::TaskGroup& group : *job.mutable_task_groups()) group.mutable_update()->set_max_parallel(1);
  (*job.mutable_task_groups(0)->mutable_meta())[job_settings::kAfter.key] = "db";
  cluster_.run(cluster_.submit(job));
  const std::string first_web = alloc_of("web");

  change_task(job, 0);
  cluster_.run(cluster_.submit(job));
  const std::string second_web = alloc_of("web");
  EXPECT_NE(second_web, first_web) << "the database is only updated in place";

  change_task(job, 0);
  change_task(job, 1);
  cluster_.run(cluster_.submit(job));
  cluster_.run(cluster_.evaluation("shop", "service", "deployment-watcher"));
  EXPECT_EQ(alloc_of("web"), second_web);
}

}  // namespace
}  // namespace steppe::scheduler
