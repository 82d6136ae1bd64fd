// The rules of homes on a real store, with the real scheduler.
#include <gmock/gmock.h>

#include "agent/scheduler/home_rule.h"
#include "agent/scheduler/placement_causes.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/homes/drain_warnings.h"
#include "agent/server/homes/home_changes.h"
#include "agent/server/homes/predecessors.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"

namespace steppe::server {
namespace {

using testing::HasSubstr;

// The job "db" runs on node a. Both nodes offer its volume, and bin packing prefers node b.
class HomeRules : public testing::Test, public scheduler::TestCluster {
 protected:
  HomeRules() {
    a_ = add_host("a", 8000);
    set_waiting(true);
    run(submit(db_));
    start_all();
    b_ = add_host("b", 1000);
  }

  static schema::Job job_on_volume(std::string_view id, std::string_view type) {
    schema::Job made = job(id, 1, type);
    schema::VolumeRequest& block = (*made.mutable_task_groups(0)->mutable_volumes())["v"];
    block.set_type("host");
    block.set_source("pg");
    made.mutable_task_groups(0)->mutable_tasks(0)->add_volume_mounts()->set_volume("v");
    return made;
  }

  std::string add_host(const std::string& name, int64_t memory_mb) {
    return add_node([&](schema::Node& node) {
      node.set_name(name);
      node.mutable_node_resources()->mutable_memory()->set_memory_mb(memory_mb);
      (*node.mutable_host_volumes())["pg"].set_path("/srv/pg");
    });
  }

  void write(const std::vector<schema::ItemWrite>& writes) {
    schema::LogItems command;
    command.mutable_writes()->Assign(writes.begin(), writes.end());
    if (!writes.empty()) apply(schema::LOG_ITEMS, command);
  }

  void set_waiting(bool on) {
    schema::HomeSettings settings;
    settings.set_wait_for_homes(on);
    write({volumes::home_settings_write(settings)});
  }

  // Each live allocation claims its home and runs.
  void start_all() {
    for (const schema::Allocation& alloc : live("db")) {
      schema::HomeReportRequest request;
      request.set_node_id(alloc.node_id());
      request.set_claimant(alloc.id());
      request.set_blank(blank_);

      schema::Home& record = *request.add_homes();
      record.set_namespace_("default");
      record.set_job_id("db");
      record.set_task_group("web");
      record.set_name(alloc.name());
      record.add_copies()->set_node_name(alloc.node_name());
      schema::HomeData& data = *record.mutable_copies(0)->add_data();
      data.set_kind(model::kHostVolume);
      data.set_name("pg");
      data.set_path("/srv/pg");

      const state::Snapshot at = snapshot();
      schema::Home claimed = merge_record(at, *volumes::find_node(at, alloc.node_id()), record);
      grant_claim(claimed, *volumes::find_alloc(at, alloc.id()), request);
      write(writes_for(at, claimed));
      report(alloc.id(), "running");
    }
  }

  void report_record(const std::string& node, const schema::Home& record) {
    const state::Snapshot at = snapshot();
    write(writes_for(at, merge_record(at, *volumes::find_node(at, node), record)));
  }

  Result<> choose(const std::string& action, const std::string& node) {
    schema::HomeChangeRequest request;
    request.set_job_id("db");
    request.set_action(action);
    request.set_node(node);
    STEPPE_TRY(const auto homes, owners_choice(snapshot(), "default", request));
    for (const schema::Home& chosen : homes) write(writes_for(snapshot(), chosen));
    return {};
  }

  std::string nodes_of(std::string_view id) {
    std::string names;
    for (const schema::Allocation& alloc : live(id)) names += alloc.node_name();
    std::ranges::sort(names);
    return names;
  }

  // These two return the nodes on which the job is afterwards.
  std::string evaluate() {
    run(evaluation("db", "service", "node-update"));
    return nodes_of("db");
  }
  std::string update() {
    (*group().mutable_tasks(0)->mutable_env())["version"] = uuid();
    run(submit(db_));
    return nodes_of("db");
  }

  void start_away_from_home() {
    set_waiting(false);
    set_status(a_, "down");
    ASSERT_EQ(evaluate(), "b");
    start_all();
    set_waiting(true);
    set_status(a_, "ready");
  }

  schema::Home home() { return volumes::homes_of_job(snapshot(), "default", "db").at(0); }
  schema::TaskGroup& group() { return *db_.mutable_task_groups(0); }

  schema::Job db_ = job_on_volume("db", "service");
  std::string a_, b_;
  bool blank_ = false;
};

TEST_F(HomeRules, AHomeThatFitsWinsUnlessTheDataIsACache) {
  set_waiting(false);
  EXPECT_EQ(update(), "a");

  (*group().mutable_meta())["steppe_cache"] = "pg";
  EXPECT_EQ(update(), "b");
}

TEST_F(HomeRules, ARenamedGroupInheritsItsHome) {
  group().set_name("renamed");
  EXPECT_EQ(update(), "a");

  set_status(a_, "down");
  EXPECT_EQ(evaluate(), "");
}

TEST_F(HomeRules, AnOutdatedCopyTellsRestoredServersOfTheNewerOne) {
  const schema::Home saved = home();
  start_away_from_home();
  const schema::Home record = record_for(home(), a_);

  set_status(b_, "down");
  write(writes_for(snapshot(), saved));
  report_record(a_, record);
  EXPECT_EQ(home().copies(0).node_id(), b_);
  EXPECT_EQ(evaluate(), "");
}

TEST_F(HomeRules, ACopyThatWasMovedAwayCannotBeKept) {
  schema::Home moved = home();
  moved.mutable_copies(0)->mutable_data(0)->set_moved_to(b_);
  write(writes_for(snapshot(), moved));
  EXPECT_THAT(choose("keep", "a").error().message(), HasSubstr("was moved from node a to node b"));
}

TEST_F(HomeRules, AGroupThatDoesNotWaitAvoidsACopyThatWasMovedAway) {
  start_away_from_home();
  schema::Home moved = home();
  schema::HomeData& data = *moved.mutable_copies(1)->add_data();
  data.set_kind(model::kNamedVolume);
  data.set_moved_to(b_);
  write(writes_for(snapshot(), moved));

  set_waiting(false);
  set_status(b_, "down");
  EXPECT_EQ(evaluate(), "");
}

TEST_F(HomeRules, OneInstanceWaitsUntilItsHomeIsReleased) {
  set_status(a_, "down");
  const scheduler::Outcome outcome = run(evaluation("db", "service", "node-update"));
  EXPECT_EQ(nodes_of("db"), "");
  EXPECT_TRUE(outcome.blocked);
  const auto causes = scheduler::placement_causes({db_, group()}, outcome.eval.failed_tg_allocs().at("web"));
  EXPECT_EQ(causes.at(0).kind, scheduler::PlacementCause::Kind::kHome);

  EXPECT_THAT(choose("release", "b").error().message(), HasSubstr("choose one of a ("));
  ASSERT_TRUE(choose("release", "a").ok());
  EXPECT_EQ(evaluate(), "b");
}

TEST_F(HomeRules, AnUpdateThatDoesNotFitAtHomeLeavesTheOldVersion) {
  add_host("c", 64'000);
  const std::string old = live("db").at(0).id();
  group().mutable_tasks(0)->mutable_resources()->set_memory_mb(9000);
  EXPECT_EQ(update(), "a");
  EXPECT_EQ(live("db").at(0).id(), old);
}

TEST_F(HomeRules, ADisconnectBlockDecidesOnlyWhileTheNodeIsAbsent) {
  group().mutable_disconnect()->set_replace(true);
  set_eligible(a_, false);
  EXPECT_EQ(update(), "a");

  set_status(a_, "down");
  EXPECT_EQ(evaluate(), "b");
}

TEST_F(HomeRules, ALargerGroupMoves) {
  group().set_count(2);
  set_status(a_, "down");
  EXPECT_EQ(update(), "bb");
}

TEST_F(HomeRules, AStickyInstanceWaitsAndHoldsUpNoOther) {
  set_waiting(false);
  group().set_count(2);
  group().mutable_volumes()->at("v").set_sticky(true);
  set_status(a_, "down");
  EXPECT_EQ(update(), "b");
  EXPECT_EQ(live("db").at(0).name(), "db.web[1]");
}

TEST_F(HomeRules, ABackupFollowsTheWriterAndWaitsForIt) {
  run(submit(job_on_volume("backup", "batch")));
  EXPECT_EQ(nodes_of("backup"), "a");

  set_status(a_, "down");
  run(submit(job_on_volume("later", "batch")));
  EXPECT_EQ(nodes_of("later"), "");
}

TEST_F(HomeRules, AnOutdatedCopyIsUsedOnlyWhenTheOwnerKeepsIt) {
  start_away_from_home();
  schema::LogNodeDeregister removal;
  removal.add_node_ids(b_);
  apply(schema::LOG_NODE_DEREGISTER, removal);
  schema::Home left = home();
  drop_removed_nodes(snapshot(), left);
  write(writes_for(snapshot(), left));
  EXPECT_EQ(evaluate(), "");

  EXPECT_THAT(choose("keep", "b").error().message(), HasSubstr("was removed"));
  ASSERT_TRUE(choose("keep", "a").ok());
  EXPECT_EQ(evaluate(), "a");
}

TEST_F(HomeRules, ReportsUndoWhatARestoreDidToTheRow) {
  const schema::Home saved = home();
  start_away_from_home();
  ASSERT_TRUE(choose("keep", "b").ok());
  const schema::Home latest = home();

  write(volumes::home_writes(snapshot(), saved));
  for (const std::string& node : {a_, b_}) report_record(node, record_for(latest, node));
  EXPECT_EQ(home().DebugString(), latest.DebugString());

  // A node that was away has not heard of the owner's choice.
  report_record(a_, saved);
  EXPECT_EQ(home().DebugString(), latest.DebugString());
}

TEST_F(HomeRules, AMoveTakesTheHomeAlongAndItsSourceRemembersThat) {
  const schema::Home saved = home();
  const std::vector<volumes::MovedVolume> moved{{"default", model::kHostVolume, "pg"}};
  write(volumes::rehome(snapshot(), moved, a_, b_));
  const schema::Home source = record_for(home(), a_);
  EXPECT_TRUE(source.copies(0).released());

  write(volumes::home_writes(snapshot(), saved));
  report_record(a_, source);
  set_status(b_, "down");
  report(live("db").at(0).id(), "complete");
  EXPECT_EQ(evaluate(), "");
}

TEST_F(HomeRules, RowsEndWithTheFiles) {
  schema::Home gone = home();
  gone.mutable_copies(0)->clear_data();
  report_record(a_, gone);

  size_t rows = 0;
  for (const std::string_view kind : {tables::kHomes.name(), tables::kHomeIndex.name()})
    snapshot().each_item(kind, {}, state::Order::kForward, [&](const state::ItemView&) { return ++rows > 0; });
  EXPECT_EQ(rows, 0U);
}

TEST_F(HomeRules, ANodeOfAnotherPoolCannotTakeAHome) {
  schema::Home record = home();
  record.mutable_copies(0)->set_generation(1'000'000);
  report_record(add_node([](schema::Node& node) { node.set_node_pool("edge"); }), record);
  EXPECT_EQ(home().copies_size(), 1);
}

TEST_F(HomeRules, ABlankDiskAtHomeIsNoted) {
  blank_ = true;
  update();
  start_all();
  EXPECT_TRUE(home().copies(0).emptied());

  ASSERT_TRUE(choose("keep", "a").ok());
  EXPECT_FALSE(home().copies(0).emptied());
}

TEST_F(HomeRules, ASuccessorWaitsForAllBeforeItUnlessTheirNodeIsDown) {
  const std::string first = live("db").at(0).id();
  update();
  const std::string second = live("db").at(0).id();
  update();

  const auto awaited = [&] {
    const state::Snapshot at = snapshot();
    const auto found = running_predecessor(at, *volumes::find_alloc(at, live("db").at(0).id()), Kinship::kReplaced);
    return found ? found->id().text() : "";
  };
  const state::Snapshot at = snapshot();
  EXPECT_EQ(last_disk_holder(at, *volumes::find_alloc(at, live("db").at(0).id()))->id().text(), first);

  report(second, "complete");
  EXPECT_EQ(awaited(), first);
  set_status(a_, "down");
  EXPECT_EQ(awaited(), "");
}

TEST_F(HomeRules, ADrainIsToldWhatWaitsOrIsLeft) {
  const auto warnings = [&](bool may_read) {
    schema::HomeListReply reply;
    const state::Snapshot at = snapshot();
    add_drain_warnings(at, *volumes::find_node(at, a_), [&](std::string_view) { return may_read; }, reply);
    return reply.DebugString();
  };
  EXPECT_THAT(warnings(true), HasSubstr("waits for this node, which has its host volume pg"));
  EXPECT_EQ(warnings(false), "");

  set_waiting(false);
  EXPECT_THAT(warnings(true), HasSubstr("leaves its host volume pg behind"));
}

}  // namespace
}  // namespace steppe::server
