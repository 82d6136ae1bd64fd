#include "agent/scheduler/node_traits.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/model/interpolate.h"
#include "agent/scheduler/test_cluster.h"

namespace steppe::scheduler {
namespace {

schema::Constraint unique_rule(const std::string& left, const std::string& operand, const std::string& right) {
  schema::Constraint constraint;
  constraint.set_l_target(left);
  constraint.set_operand(operand);
  constraint.set_r_target(right);
  return constraint;
}

void draw_unique_values(schema::Node& node, Rng& rng) {
  const auto draw = [&rng](auto& map, const char* key) {
    if (rng.chance(1, 4)) map.erase(key);
    else map[key] = std::string(rng.below(4), 'a');
  };
  draw(*node.mutable_attributes(), "unique.hostname");
  draw(*node.mutable_meta(), "unique.hostname");
  draw(*node.mutable_meta(), "rack");
}

void change_some_node(TestCluster& world, Rng& rng) {
  const state::Snapshot snapshot = world.snapshot();
  const auto view = snapshot.node(static_cast<uint32_t>(rng.below(150)));
  if (!view) {
    world.add_node([&](schema::Node& node) { draw_unique_values(node, rng); });
  } else if (rng.chance(1, 3)) {
    schema::LogNodeDeregister command;
    command.add_node_ids(view->id().text());
    world.apply(schema::LOG_NODE_DEREGISTER, command);
  } else {
    schema::LogNodeRegister command;
    *command.mutable_node() = view->decode();
    draw_unique_values(*command.mutable_node(), rng);
    command.mutable_node()->set_computed_class(model::computed_class(command.node()));
    world.apply(schema::LOG_NODE_REGISTER, command);
  }
}

void expect_as_decoded(const state::Snapshot& snapshot, NodeMemo& memo) {
  model::ConstraintChecker checker;
  Cluster cluster(snapshot, memo);
  for (const schema::Constraint& rule : {
           unique_rule("${attr.unique.hostname}", "=", "aa"),
           unique_rule("${attr.unique.hostname}", "!=", "aa"),
           unique_rule("${attr.unique.hostname}", "=", ""),
           unique_rule("${meta.unique.hostname}", "is_not_set", ""),
           unique_rule("${meta.unique.nowhere}", "!=", "a"),
           unique_rule("${node.unique.name}", "regexp", "-[0-7]"),
           unique_rule("${node.unique.id}", "<", "8x"),
           unique_rule("${attr.unique.hostname}", "=", "${meta.unique.hostname}"),
           unique_rule("${meta.rack}", "=", "${attr.unique.hostname}"),
           unique_rule("a,aaa", "set_contains", "${attr.unique.hostname}"),
       }) {
    const NodeSet met = cluster.meeting(checker, rule);
    snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
      const schema::Node& node = cluster.node(view.ordinal());
      EXPECT_EQ(met.contains(view.ordinal()), checker.check(rule, node)) << rule.ShortDebugString();
      EXPECT_EQ(cluster.resolve(view.ordinal(), rule.l_target()), model::resolve_target(node, rule.l_target()));
      EXPECT_EQ(state::trait_of(cluster.alike(view.ordinal())), state::trait_of(node));
      return !testing::Test::HasFailure();
    });
  }
}

TEST(UniqueColumns, SayWhatTheDecodedNodesSayWhileNodesComeChangeAndGo) {
  TestCluster world;
  SeededRng rng(7);
  NodeMemo memo;
  for (int round = 0; round < 30; ++round) {
    const state::Snapshot before = world.snapshot();
    for (int i = 0; i < (round % 2 == 0 ? 40 : 1); ++i) change_some_node(world, rng);
    expect_as_decoded(before, memo);
    expect_as_decoded(world.snapshot(), memo);
  }
}

TEST(NodeMemo, ATraitsNodeIsDecodedOnceForAllEvaluations) {
  TestCluster world;
  world.add_node();
  NodeMemo memo;
  const state::Snapshot snapshot = world.snapshot();
  for (const size_t decoded : {1U, 0U}) {
    Cluster cluster(snapshot, memo);
    EXPECT_EQ(cluster.alike(0).datacenter(), "dc1");
    EXPECT_EQ(cluster.decoded(), decoded);
  }
}

TEST(UniqueColumns, AFirstEvaluationFindsOneNodeOfManyWithoutDecodingThem) {
  TestCluster world;
  std::vector<std::string> ids;
  ids.reserve(state::kChunkRows + 10);
  for (uint32_t i = 0; i < state::kChunkRows + 10; ++i) {
    ids.push_back(world.add_node([i](schema::Node& node) {
      node.set_node_class("small");
      (*node.mutable_attributes())["unique.hostname"] = std::format("host-{}", i);
    }));
  }
  const schema::Constraint rule = unique_rule("${attr.unique.hostname}", "=", "host-1030");
  const state::Snapshot snapshot = world.snapshot();
  NodeMemo memo;
  model::ConstraintChecker checker;
  Cluster cluster(snapshot, memo);
  EXPECT_TRUE(cluster.meeting(checker, rule).contains(1030));
  EXPECT_EQ(cluster.decoded(), 0u);

  schema::Job job = TestCluster::job("pinned", 1);
  *job.add_constraints() = rule;
  world.run(world.submit(job));
  const schema::Allocation placed = world.live("pinned").at(0);
  EXPECT_EQ(placed.node_id(), ids[1030]);
  EXPECT_EQ(placed.metrics().nodes_filtered(), 1033);
  EXPECT_EQ(placed.metrics().class_filtered().at("small"), 1033);
  EXPECT_EQ(placed.metrics().constraint_filtered().at("${attr.unique.hostname} = host-1030"), 1033);

  job = TestCluster::job("drawn", 1);
  schema::Affinity& affinity = *job.add_affinities();
  affinity.set_l_target("${attr.unique.hostname}");
  affinity.set_operand("=");
  affinity.set_r_target("host-77");
  affinity.set_weight(100);
  world.run(world.submit(job));
  EXPECT_EQ(world.live("drawn").at(0).node_id(), ids[77]);

  world.set_status(ids[0], "down");
  EXPECT_EQ(world.snapshot().node_columns().facts(0).unique[0], snapshot.node_columns().facts(0).unique[0])
      << "what a worker knows of these nodes still holds";
}

TEST(Traits, NodesThatDifferInFreeDiskShareOneAndKeepTheirClasses) {
  TestCluster world;
  for (int i = 0; i < 10; ++i) {
    world.add_node([i](schema::Node& node) {
      node.mutable_node_resources()->mutable_disk()->set_disk_mb(100 + i);
      (*node.mutable_meta())["rack"] = i < 4 ? "a" : "b";
    });
  }
  EXPECT_EQ(world.snapshot().node_columns().trait_limit(), 2u);
  schema::Job job = TestCluster::job("large", 1);
  *job.add_constraints() = unique_rule("${meta.rack}", "=", "a");
  const schema::Evaluation blocked = world.run(world.submit(job)).blocked.value_or(schema::Evaluation());
  int eligible = 0;
  for (const auto& [name, is] : blocked.class_eligibility()) eligible += is ? 1 : 0;
  EXPECT_EQ(blocked.class_eligibility().size(), 10u);
  EXPECT_EQ(eligible, 4);
}

}  // namespace
}  // namespace steppe::scheduler
