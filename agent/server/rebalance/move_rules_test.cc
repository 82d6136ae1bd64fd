// Plans, their steps and the scheduler together, on a real store.
#include "agent/server/rebalance/move_rules.h"
#include "agent/schema/task_download.h"

#include <gmock/gmock.h>

#include <format>
#include <fstream>
#include <map>

#include "agent/scheduler/rebalance/planner.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rebalance {
namespace {

using scheduler::TestCluster;
using testing::HasSubstr;
using namespace std::chrono_literals;

template <class Rule>
Rule& on_rack(Rule& rule, const std::string& rack, const char* operand = "=") {
  rule.set_l_target("${meta.rack}");
  rule.set_operand(operand);
  rule.set_r_target(rack);
  return rule;
}

schema::Spread& spread_over_racks(schema::Job& job) {
  schema::Spread& spread = *job.add_spreads();
  spread.set_attribute("${meta.rack}");
  spread.set_weight(50);
  return spread;
}

void add_second_group(schema::Job& job) {
  schema::TaskGroup group = job.task_groups(0);
  group.set_name("cache");
  *job.add_task_groups() = std::move(group);
}

void keep_together(schema::Job& job) {
  add_second_group(job);
  (*job.mutable_meta())["steppe_together"] = "true";
  (*job.mutable_meta())["steppe_instances"] = std::to_string(job.task_groups(0).count());
}

// Nodes are named by one letter.
struct Site {
  explicit Site(uint64_t seed = 1) : cluster(seed) {}

  // Adds the nodes, or changes them.
  void put_nodes(std::string_view names, const std::string& rack = "1", int64_t cpu = 4000) {
    for (const char name : names) {
      nodes[name] = cluster.add_node([&](schema::Node& node) {
        if (nodes.contains(name)) node.set_id(nodes.at(name));
        node.set_secret_id(node.id());
        node.set_name(std::string(1, name));
        node.mutable_node_resources()->mutable_cpu()->set_cpu_shares(cpu);
        (*node.mutable_meta())["rack"] = rack;
        if (rack == "edge") (*node.mutable_attributes())[model::kEdgeAttribute] = "true";
      });
    }
  }

  void run(const schema::Job& job) {
    cluster.run(cluster.submit(job));
    report();
  }

  // The nodes stop what they are told to, and what they start gets this status.
  void report(std::string_view started = "running") {
    const state::Snapshot snapshot = cluster.snapshot();
    snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
      if (alloc.terminal() && !alloc.client_terminal()) cluster.report(alloc.id().text(), "complete");
      else if (alloc.client_status() == state::ClientStatus::kPending) cluster.report(alloc.id().text(), started);
      return true;
    });
  }

  std::string layout(std::string_view job = "web") {
    std::string names;
    for (const schema::Allocation& alloc : cluster.live(job)) {
      if (alloc.client_status() == "running") names += alloc.node_name();
    }
    std::ranges::sort(names);
    return names;
  }

  int plan() {
    row.set_status(kRunning);
    plan_moves(cluster.snapshot(), {}, row);
    return row.moves_size();
  }

  void step(const LeaderView& leader = {}) {
    const MoveStep next = advance(cluster.snapshot(), leader, row);
    schema::LogItems items;
    for (schema::ItemWrite& write : writes_for(cluster.snapshot(), row)) *items.add_writes() = std::move(write);
    if (!items.writes().empty()) cluster.apply(schema::LOG_ITEMS, items);

    for (const state::JobName& job : next.evaluate) {
      schema::LogEvalUpsert evals;
      *evals.add_evals() = cluster.run(cluster.evaluation(job.id, "service", "alloc-stop")).eval;
      cluster.apply(schema::LOG_EVAL_UPSERT, evals);
    }
  }

  std::string finish(const std::function<void()>& watch = [] {}) {
    for (int steps = 0; needs_steps(row) && steps < 1000; ++steps) {
      if (row.status() == kPlanning) plan();
      step();
      watch();
      report();
    }
    return row.status() + ": " + row.status_description();
  }

  // All instances are on the node a, and b and c are empty.
  void crowd(const schema::Job& job) {
    put_nodes("a");
    run(job);
    put_nodes("bc");
  }

  TestCluster cluster;
  std::map<char, std::string> nodes;
  schema::Rebalance row;
};

TEST(Rebalance, SpreadsUnderMaxParallelAndKeepsOneInstance) {
  const std::array<int64_t, 3> cases[] = {{3, 1, 2}, {6, 2, 4}, {2, 5, 1}};
  for (const auto& [count, max_parallel, floor] : cases) {
    Site site;
    schema::Job job = TestCluster::job("web", count);
    job.mutable_task_groups(0)->mutable_migrate()->set_max_parallel(max_parallel);
    site.crowd(job);
    EXPECT_EQ(site.plan(), count * 2 / 3);

    int64_t fewest = count;
    EXPECT_THAT(site.finish([&] { fewest = std::min(fewest, std::ssize(site.layout())); }),
                testing::StartsWith("complete"));
    EXPECT_EQ(fewest, floor);
    EXPECT_EQ(site.layout(), count == 6 ? "aabbcc" : count == 3 ? "abc" : "ab");
    EXPECT_EQ(site.plan(), 0);
    EXPECT_TRUE(tables::kMoveOrders.list(site.cluster.snapshot()).empty());
  }
}

TEST(Rebalance, GroupsThatStayTogetherMoveTogether) {
  Site site;
  schema::Job job = TestCluster::job("web", 3);
  keep_together(job);
  site.crowd(job);
  site.plan();
  EXPECT_EQ(site.finish([&] { EXPECT_GE(site.layout().size(), 4); }), "complete: 2 done");
  EXPECT_EQ(site.layout(), "aabbcc");
}

TEST(Rebalance, AWholeInstanceMustFitUnderTheLimitOfAProperty) {
  Site site;
  schema::Job job = TestCluster::job("web", 3);
  keep_together(job);
  on_rack(*job.add_constraints(), "5", "distinct_property");
  site.put_nodes("a");
  site.run(job);
  EXPECT_EQ(site.layout(), "aaaa");

  site.put_nodes("b", "2");
  site.run(job);
  site.put_nodes("b");
  site.put_nodes("c");
  EXPECT_EQ(site.plan(), 0);

  site.put_nodes("c", "2");
  site.plan();
  EXPECT_EQ(site.finish(), "complete: 1 done");
  EXPECT_EQ(site.layout(), "aabbcc");
}

TEST(Rebalance, FollowsTheTargetsOfASpread) {
  Site site;
  schema::Job job = TestCluster::job("web", 4);
  auto& target = *spread_over_racks(job).add_spread_target();
  target.set_value("2");
  target.set_percent(75);
  site.crowd(job);
  site.put_nodes("c", "2");
  site.plan();
  EXPECT_EQ(site.finish(), "complete: 3 done");
  EXPECT_EQ(site.layout(), "accc");
}

TEST(Rebalance, AnOnlyInstanceFollowsItsRulesOnlyWithConsent) {
  for (const std::string reason : {"constraint", "affinity"}) {
    Site site;
    schema::Job job = TestCluster::job("web", 1);
    if (reason == "constraint") on_rack(*job.add_constraints(), "1");
    else on_rack(*job.add_affinities(), "1").set_weight(50);
    site.crowd(job);
    site.put_nodes("ab", "2");
    ASSERT_EQ(site.plan(), 0);
    EXPECT_THAT(site.row.DebugString(), HasSubstr("-allow-downtime"));

    site.row.set_allow_downtime(true);
    ASSERT_EQ(site.plan(), 1);
    EXPECT_EQ(site.row.moves(0).reason(), reason);
    EXPECT_TRUE(site.row.moves(0).downtime());
    site.finish();
    EXPECT_EQ(site.layout(), "c");
  }
}

TEST(Rebalance, LeavesTheseAlone) {
  const std::pair<const char*, void (*)(schema::Job&)> cases[] = {
      {"its data", [](schema::Job& job) { job.mutable_task_groups(0)->mutable_ephemeral_disk()->set_sticky(true); }},
      {"max_parallel", [](schema::Job& job) { job.mutable_task_groups(0)->mutable_migrate()->set_max_parallel(0); }},
      {"deployed", [](schema::Job& job) { job.mutable_task_groups(0)->mutable_update()->set_max_parallel(1); }},
      {"update lock", [](schema::Job& job) { (*job.mutable_meta())["steppe_verdict"] = "device"; }},
      {"", [](schema::Job& job) { job.set_type("batch"); }}};
  for (const auto& [why, change] : cases) {
    Site site;
    schema::Job job = TestCluster::job("web", 3);
    change(job);
    site.crowd(job);
    EXPECT_EQ(site.layout(), "aaa");
    EXPECT_EQ(site.plan(), 0) << why;
    EXPECT_THAT(site.row.DebugString(), HasSubstr(why));
  }
}

TEST(Rebalance, NothingMovesFromOrToAnEdgeNode) {
  for (const char* edge : {"a", "bc"}) {
    Site site;
    site.crowd(TestCluster::job("web", 3));
    site.put_nodes(edge, "edge");
    EXPECT_EQ(site.plan(), 0) << edge;
  }
}

TEST(Rebalance, APauseAfterThePlanStillCounts) {
  Site site;
  site.crowd(TestCluster::job("web", 3));
  site.plan();

  schema::LogAllocClientUpdate update;
  for (schema::Allocation& alloc : site.cluster.live("web")) {
    (*alloc.mutable_task_states())["server"].set_paused("force_pause");
    *update.add_allocs() = alloc;
  }
  site.cluster.apply(schema::LOG_ALLOC_CLIENT_UPDATE, update);
  EXPECT_EQ(site.finish(), "incomplete: 2 skipped");
  EXPECT_EQ(site.plan(), 0);
}

TEST(Rebalance, AnInstanceKeepsRunningIfItsTargetHasFilledUp) {
  for (const bool is_together : {false, true}) {
    Site site;
    schema::Job job = TestCluster::job("web", 3);
    if (is_together) keep_together(job);
    site.crowd(job);
    site.plan();

    const std::string before = site.layout();
    site.put_nodes("b", "1", is_together ? 700 : 200);
    EXPECT_EQ(site.finish([&] { EXPECT_EQ(site.layout(), before); }), "incomplete: 2 skipped");
  }
}

TEST(Rebalance, AFailedReplacementStopsItsJobAndIsNotRepeated) {
  Site site;
  site.crowd(TestCluster::job("web", 3));
  site.plan();
  site.step();
  site.report("failed");
  EXPECT_EQ(site.finish(), "incomplete: 1 failed, 1 skipped");
  EXPECT_EQ(site.layout(), "aa");

  site.cluster.set_eligible(site.nodes['c'], false);
  site.cluster.set_eligible(site.nodes['b'], false);
  site.cluster.now = site.cluster.now + 1h;
  site.cluster.run(site.cluster.evaluation("web", "service", "alloc-failure"));
  site.report();
  site.cluster.set_eligible(site.nodes['b'], true);
  EXPECT_EQ(site.layout(), "aaa");
  EXPECT_EQ(site.plan(), 0);
  EXPECT_THAT(site.row.DebugString(), HasSubstr("has failed on b"));
}

TEST(Rebalance, AMoveWaitsWhileItsDownloadAdvances) {
  Site site;
  site.crowd(TestCluster::job("web", 3));
  site.plan();
  site.step();
  site.report("pending");

  const auto state_after = [&](uint64_t arrived) {
    schema::LogAllocClientUpdate update;
    for (const schema::Allocation& alloc : site.cluster.live("web")) {
      if (alloc.client_status() != "pending") continue;
      schema::TaskState& task = (*(*update.add_allocs() = alloc).mutable_task_states())["main"];
      task.set_state("pending");
      task.clear_events();
      schema::TaskDownload{.arrived = arrived}.write_to(*task.add_events()->mutable_details());
    }
    site.cluster.apply(schema::LOG_ALLOC_CLIENT_UPDATE, update);
    site.step({.quiet = 1h});
    return site.row.moves(0).state();
  };
  EXPECT_EQ(state_after(100), "moving");
  EXPECT_EQ(state_after(200), "moving");
  EXPECT_EQ(state_after(200), "failed");
}

TEST(Rebalance, AMoveFailsWithItsTarget) {
  Site site;
  site.crowd(TestCluster::job("web", 3));
  site.plan();
  site.step();
  site.cluster.set_status(site.nodes['b'], "down");
  EXPECT_EQ(site.finish(), "incomplete: 1 failed, 1 skipped");
  EXPECT_EQ(site.row.moves(0).description(), "b is down");
}

TEST(Rebalance, AnInstanceOnASilentNodeDoesNotCount) {
  Site site;
  site.crowd(TestCluster::job("web", 3));
  site.plan();
  site.step();
  site.report();
  cancel(site.row, "enough");
  EXPECT_EQ(site.finish(), "cancelled: enough");

  const std::vector unheard{NodeId::parse(site.nodes['b']).value()};
  ASSERT_EQ(site.plan(), 1);
  site.step({unheard});
  EXPECT_EQ(site.row.moves(0).description(), "group web needs 2 healthy without it, and has 1");
  site.step({unheard, 1h});
  EXPECT_EQ(site.row.status(), "incomplete");
  EXPECT_EQ(site.layout(), "aab");
}

TEST(Rebalance, ALongPlanGoesOnInParts) {
  Site site;
  schema::Job job = TestCluster::job("web", 390);
  schema::TaskGroup& group = *job.mutable_task_groups(0);
  group.mutable_migrate()->set_max_parallel(100);
  group.mutable_ephemeral_disk()->set_size_mb(1);
  group.mutable_tasks(0)->mutable_resources()->set_cpu(1);
  group.mutable_tasks(0)->mutable_resources()->set_memory_mb(10);
  site.crowd(job);

  EXPECT_EQ(site.plan(), kMaxMoves);
  EXPECT_EQ(site.finish(), "complete: 10 done");
  EXPECT_EQ(std::ranges::count(site.layout(), 'a'), 130);
}

std::string any_rack(Rng& rng) { return std::to_string(rng.below(3)); }

schema::Job drawn_job(const std::string& id, Rng& rng) {
  schema::Job job = TestCluster::job(id, static_cast<int64_t>(1 + rng.below(5)));
  schema::TaskGroup& group = *job.mutable_task_groups(0);
  group.mutable_tasks(0)->mutable_resources()->set_cpu(static_cast<int64_t>(100 + rng.below(600)));
  group.mutable_migrate()->set_max_parallel(static_cast<int64_t>(1 + rng.below(3)));

  if (rng.chance(1, 4)) on_rack(*job.add_constraints(), any_rack(rng), "!=");
  if (rng.chance(1, 4)) on_rack(*job.add_constraints(), std::to_string(2 + rng.below(4)), "distinct_property");
  if (rng.chance(1, 3)) on_rack(*job.add_affinities(), any_rack(rng)).set_weight(rng.chance(1, 2) ? 70 : -30);
  if (rng.chance(1, 4)) spread_over_racks(job);
  if (rng.chance(1, 4)) {
    auto& target = *spread_over_racks(job).add_spread_target();
    target.set_value(any_rack(rng));
    target.set_percent(static_cast<uint8_t>(rng.below(101)));
  }

  if (rng.chance(1, 4)) keep_together(job);
  else if (rng.chance(1, 3)) add_second_group(job);
  return job;
}

TEST(Rebalance, AnyClusterComesToRestInOneRun) {
  int moves = 0;
  for (uint64_t seed = 1; seed <= 300 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SeededRng rng(seed);
    Site site(seed);
    for (const char* name : {"a", "b", "c"}) site.put_nodes(name, any_rack(rng));

    std::vector<schema::Job> jobs;
    for (const char* id : {"p", "q", "r", "s", "t"}) {
      const schema::Job job = drawn_job(id, rng);
      if (!site.cluster.schedule(site.cluster.submit(job)).eval.failed_tg_allocs().empty()) continue;
      site.run(job);
      if (std::ssize(site.layout(id)) == job.task_groups_size() * job.task_groups(0).count()) jobs.push_back(job);
    }
    site.put_nodes("a", any_rack(rng));
    for (const char* name : {"d", "e", "f"})
      site.put_nodes(name, any_rack(rng), static_cast<int64_t>(100 + rng.below(3000)));

    const auto keeps_floors = [&] {
      for (const schema::Job& job : jobs) {
        const schema::TaskGroup& group = job.task_groups(0);
        const int64_t floor = std::max<int64_t>(1, group.count() - group.migrate().max_parallel());
        EXPECT_GE(std::ssize(site.layout(job.id())), floor * job.task_groups_size()) << job.id();
      }
    };
    moves += site.plan();
    EXPECT_THAT(site.finish(keeps_floors), testing::StartsWith("complete")) << site.row.DebugString();

    for (const schema::Job& job : jobs)
      EXPECT_TRUE(site.cluster.schedule(site.cluster.evaluation(job.id(), "service", "node-update")).plan_empty);
    EXPECT_EQ(site.plan(), 0) << site.row.DebugString();
  }
  EXPECT_GT(moves, 1000);
}

TEST(Rebalance, TheFirstVersionOfItsRowsOpens) {
  Site site;
  std::ifstream file("tests/data/rebalance-1.tsv");
  schema::LogItems rows;
  for (std::string kind, id, value; file >> kind >> id >> value;)
    *rows.add_writes() = state::encoded_put(kind, id, unhex(value).value());
  site.cluster.apply(schema::LOG_ITEMS, rows);

  const state::Snapshot snapshot = site.cluster.snapshot();
  EXPECT_TRUE(tables::kRolloutSettings.find_or_new(snapshot, "catch-up").row.catch_up());
  EXPECT_TRUE(tables::kRolloutSettings.find_or_new(snapshot, "rebalance").row.rebalance());
  EXPECT_EQ(tables::kRollouts.find_or_new(snapshot, "second").row.catches_up_with(), "first");
  EXPECT_TRUE(tables::kRollouts.find_or_new(snapshot, "second").row.spec().rebalance());

  site.row = tables::kRebalance.find_or_new(snapshot, kLatestRow).row;
  std::string orders;
  std::ifstream("tests/data/move-orders-1") >> orders;
  const schema::ItemWrite written = writes_for(snapshot, site.row).at(0);
  EXPECT_EQ(written.kind(), "move_orders");
  EXPECT_EQ(written.value(), unhex(orders).value());
  EXPECT_EQ(site.finish(), "incomplete: 1 skipped");
}

}  // namespace
}  // namespace steppe::rebalance
