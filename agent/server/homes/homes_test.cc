// The rules of homes on a real store, with the real scheduler.
#include <gmock/gmock.h>

#include "agent/scheduler/causes/placement_causes.h"
#include "agent/scheduler/home_rule.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/schema/codec.h"
#include "agent/server/homes/drain_warnings.h"
#include "agent/server/homes/home_changes.h"
#include "agent/server/homes/predecessors.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/imports.h"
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
      (*node.mutable_drivers())["docker"] = schema::DriverInfo(node.drivers().at("exec"));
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
    write(cluster_settings::writes_for(snapshot(), {{&cluster_settings::kWaitForHomes, on}}));
  }

  // Each live allocation claims its home and runs.
  void start_all() {
    for (const schema::Allocation& alloc : live("db")) {
      schema::HomeReportRequest request;
      request.set_node_id(alloc.node_id());
      request.set_claimant(alloc.id());
      request.set_blank(blank_);
      request.set_checks_data(true);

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
      data.set_held_files(!blank_);

      const state::Snapshot at = snapshot();
      schema::Home claimed = merge_record(at, *volumes::find_node(at, alloc.node_id()), record);
      grant_claim(at, claimed, *volumes::find_alloc(at, alloc.id()), request);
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

  void remove_node(const std::string& node) {
    schema::LogNodeDeregister removal;
    removal.add_node_ids(node);
    apply(schema::LOG_NODE_DEREGISTER, removal);
    schema::Home left = home();
    drop_removed_nodes(snapshot(), left);
    write(writes_for(snapshot(), left));
  }

  volumes::Loss loss() { return volumes::loss_of(snapshot(), home()); }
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

TEST_F(HomeRules, OnlyTheInstanceWithTheHomeWaitsInALargerGroup) {
  group().set_count(2);
  set_status(a_, "down");
  EXPECT_EQ(update(), "b");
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
  remove_node(b_);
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
  record.mutable_copies(0)->set_revision(1'000'000);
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

TEST_F(HomeRules, TheJobOfARemovedNodeWaitsUntilTheLossIsAccepted) {
  EXPECT_THAT(choose("accept", "").error().message(), HasSubstr("has lost no data"));
  remove_node(a_);
  EXPECT_EQ(loss(), volumes::Loss::kNodeRemoved);
  EXPECT_EQ(evaluate(), "");

  EXPECT_THAT(choose("accept", "a").error().message(), HasSubstr("takes no Node"));
  ASSERT_TRUE(choose("accept", "").ok());
  EXPECT_EQ(evaluate(), "b");
  blank_ = true;
  start_all();
  EXPECT_EQ(loss(), volumes::Loss::kNone);
}

TEST_F(HomeRules, AGroupThatDoesNotWaitStartsEmptyAndHasLostItsData) {
  set_waiting(false);
  remove_node(a_);
  EXPECT_EQ(evaluate(), "b");
  start_all();
  EXPECT_EQ(loss(), volumes::Loss::kStartedEmpty);

  // The node's own record must not bring the loss back.
  const schema::Home record = record_for(home(), b_);
  ASSERT_TRUE(choose("accept", "").ok());
  report_record(b_, record);
  EXPECT_EQ(loss(), volumes::Loss::kNone);
}

TEST_F(HomeRules, ABackupWaitsForLostDataAndARestoreJobDoesNot) {
  set_status(a_, "down");
  ASSERT_TRUE(choose("release", "a").ok());
  schema::Job backup = job_on_volume("backup", "batch");
  backup.mutable_task_groups(0)->mutable_volumes()->at("v").set_read_only(true);
  run(submit(backup));
  run(submit(job_on_volume("restore", "batch")));
  EXPECT_EQ(nodes_of("backup"), "");
  EXPECT_EQ(nodes_of("restore"), "b");

  write(volumes::writes_after_import(snapshot(), "default", b_, home().copies(0).data(0)));
  EXPECT_EQ(loss(), volumes::Loss::kNone);
  run(evaluation("backup", "batch", "node-update"));
  EXPECT_EQ(nodes_of("backup"), "b");
}

TEST_F(HomeRules, AnImportOfOneVolumeLeavesTheOtherLost) {
  schema::VolumeRequest& block = (*group().mutable_volumes())["w"];
  block.set_type("host");
  block.set_source("wal");
  group().mutable_tasks(0)->add_volume_mounts()->set_volume("w");
  submit(db_);
  schema::Home both = home();
  const schema::HomeData pg = both.copies(0).data(0);
  schema::HomeData wal = pg;
  wal.set_name("wal");
  volumes::put_data(*both.mutable_copies(0), wal);
  write(writes_for(snapshot(), both));
  remove_node(a_);

  write(volumes::writes_after_import(snapshot(), "default", b_, pg));
  EXPECT_EQ(loss(), volumes::Loss::kMissing);
  write(volumes::writes_after_import(snapshot(), "default", b_, wal));
  EXPECT_EQ(loss(), volumes::Loss::kNone);
}

TEST_F(HomeRules, ARestoredCopyIsTheHomeWhateverTheNodesHaveRecorded) {
  start_away_from_home();
  ASSERT_TRUE(choose("keep", "a").ok());
  const schema::Home before = home();

  schema::Home restored = before;
  volumes::put_restored_copy(snapshot(), restored, *volumes::copy_on(before, b_));
  write(writes_for(snapshot(), restored));
  for (const std::string& node : {a_, b_}) report_record(node, record_for(before, node));
  EXPECT_EQ(home().copies(0).node_id(), b_);
  EXPECT_FALSE(home().copies(0).released());
  EXPECT_FALSE(home().copies(1).released());
}

TEST_F(HomeRules, ANodeWithoutItsRecordIsToldWhatItHeld) {
  schema::HomeReportRequest request;
  request.set_node_id(a_);
  *request.add_homes() = home();
  schema::HomeCopy& reported = *request.mutable_homes(0)->mutable_copies(0);
  reported.clear_revision();
  reported.mutable_data(0)->clear_held_files();
  reported.mutable_data(0)->set_mount_point("/");

  schema::Home marked = home();
  EXPECT_FALSE(mark_missing_data(marked, request));  // A node of the previous release would not wait.
  request.set_checks_data(true);
  ASSERT_TRUE(mark_missing_data(marked, request));
  write(writes_for(snapshot(), marked));
  EXPECT_EQ(loss(), volumes::Loss::kMissing);

  ASSERT_TRUE(choose("accept", "").ok());
  marked = home();
  EXPECT_FALSE(mark_missing_data(marked, request));
}

TEST_F(HomeRules, TheTargetOfAMoveTellsRestoredServersOfIt) {
  schema::Home saved = home();
  saved.mutable_copies(0)->mutable_data(0)->set_volume_id(uuid());
  write(volumes::home_writes(snapshot(), saved));
  const std::vector<volumes::MovedVolume> moved{{"default", model::kHostVolume, "pg"}};
  write(volumes::rehome(snapshot(), moved, a_, b_));
  const schema::Home latest = home();

  write(volumes::home_writes(snapshot(), saved));
  report_record(b_, record_for(latest, b_));
  EXPECT_EQ(home().copies(0).node_id(), b_);
  EXPECT_TRUE(home().copies(1).released());

  report_record(a_, record_for(latest, a_));
  EXPECT_EQ(home().DebugString(), latest.DebugString());
}

TEST_F(HomeRules, OnlyWorkThatFitsElsewhereMakesRoom) {
  const auto fill = [&](std::string_view id, int64_t memory_mb, int64_t priority) {
    schema::Job other = job(id, 1);
    other.set_priority(priority);
    other.mutable_task_groups(0)->mutable_tasks(0)->mutable_resources()->set_memory_mb(memory_mb);
    run(submit(other));
    ASSERT_EQ(nodes_of(id), "a");
  };
  set_eligible(b_, false);
  fill("large", 5000, 50);
  fill("important", 800, 60);
  fill("one", 800, 50);
  fill("two", 800, 50);
  set_eligible(b_, true);

  // Node b has room for either of the last two, and not for both.
  const std::string old = live("db").at(0).id();
  group().mutable_tasks(0)->mutable_resources()->set_memory_mb(2000);
  update();
  EXPECT_EQ(live("db").at(0).id(), old);
  EXPECT_EQ(nodes_of("one") + nodes_of("two"), "aa");

  group().mutable_tasks(0)->mutable_resources()->set_memory_mb(1200);
  update();
  EXPECT_NE(live("db").at(0).id(), old);
  EXPECT_EQ(nodes_of("one") + nodes_of("two"), "a");
  EXPECT_EQ(nodes_of("large") + nodes_of("important"), "aa");
}

TEST_F(HomeRules, AVersionThatLeavesItsDataIsWarnedOf) {
  EXPECT_THAT(scheduler::stranding_warnings(snapshot(), db_), testing::IsEmpty());

  schema::Job elsewhere = db_;
  elsewhere.set_node_pool("gpu");
  EXPECT_THAT(scheduler::stranding_warnings(snapshot(), elsewhere), testing::ElementsAre(HasSubstr("will not start")));

  group().mutable_volumes()->at("v").set_source("pg2");
  EXPECT_THAT(scheduler::stranding_warnings(snapshot(), db_),
              testing::ElementsAre(HasSubstr("no longer mounts its host volume pg, which stays on node a")));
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

// The group would not wait for its home in the old cluster.
class RebuiltHomes : public HomeRules {
 protected:
  RebuiltHomes() {
    set_waiting(false);
    schema::Home held = home();
    held.mutable_copies(0)->set_status(volumes::kUnconfirmed);
    write(writes_for(snapshot(), held));
  }
};

TEST_F(RebuiltHomes, AnInstanceWaitsUntilItsDataIsGivenUp) {
  set_status(a_, "down");
  EXPECT_EQ(evaluate(), "");
  remove_node(a_);
  EXPECT_EQ(evaluate(), "");

  ASSERT_TRUE(choose("accept", "").ok());
  EXPECT_EQ(evaluate(), "b");
}

TEST_F(RebuiltHomes, ANodeThatHasSurvivedEndsTheHold) {
  report_record(a_, record_for(home(), a_));
  set_status(a_, "down");
  EXPECT_EQ(evaluate(), "b");
}

// The job "shop" mounts the named volumes "rows" and "files".
class ImportedVolumes : public HomeRules {
 protected:
  ImportedVolumes() {
    const char* mounts = R"({"Driver": "docker", "Config": {"mount": [{"source": "rows"}, {"source": "files"}]}})";
    schema::Task task;
    EXPECT_TRUE(schema::read_json(mounts, &task).ok());
    shop_.mutable_task_groups(0)->mutable_tasks(0)->MergeFrom(task);
  }

  static schema::Home record_of(const std::string& job_id, const std::string& name, const std::string& volume) {
    schema::Home record;
    record.set_namespace_("default");
    record.set_job_id(job_id);
    record.set_name(name);
    if (!job_id.empty()) record.set_task_group("web");

    schema::HomeCopy& copy = *record.add_copies();
    copy.set_revision(1);
    copy.set_restored(job_id.empty());
    copy.add_data()->set_kind(model::kNamedVolume);
    copy.mutable_data(0)->set_name(volume);
    return record;
  }

  void import_on(const std::string& node, const std::string& volume) {
    report_record(node, record_of("", volume + "@" + node, volume));
  }

  std::string place() {
    run(submit(shop_));
    return nodes_of("shop");
  }

  std::vector<std::string> warnings() { return scheduler::stranding_warnings(snapshot(), shop_); }

  schema::Job shop_ = job("shop", 1);
};

TEST_F(ImportedVolumes, AJobWaitsForTheirNode) {
  import_on(a_, "rows");
  set_eligible(a_, false);
  EXPECT_EQ(place(), "");
  set_eligible(a_, true);
  EXPECT_EQ(place(), "a");
  EXPECT_THAT(warnings(), testing::IsEmpty());
}

TEST_F(ImportedVolumes, TheLatestImportWins) {
  import_on(b_, "rows");
  import_on(a_, "rows");
  EXPECT_EQ(place(), "a");
}

TEST_F(ImportedVolumes, AllMustBeOnOneNode) {
  import_on(a_, "rows");
  import_on(b_, "files");
  EXPECT_EQ(place(), "");
  EXPECT_THAT(warnings(), testing::ElementsAre(HasSubstr("files on node b, rows on node a")));

  const volumes::MovedVolume moved[] = {{"default", model::kNamedVolume, "files"}};
  write(volumes::rehome(snapshot(), moved, b_, a_));
  EXPECT_EQ(place(), "a");

  schema::Home writer = record_of("shop", "shop.web[0]", "files");
  writer.mutable_copies(0)->set_node_id(a_);
  for (const schema::Home& taken : volumes::imports_taken_by(snapshot(), writer)) write(writes_for(snapshot(), taken));
  EXPECT_THAT(volumes::nodes_with_import(snapshot(), "default", "files"), testing::IsEmpty());
}

TEST_F(ImportedVolumes, TakeNoJobAwayFromItsHome) {
  report_record(b_, record_of("shop", "shop.web[0]", "rows"));
  import_on(a_, "files");
  EXPECT_EQ(place(), "b");
  EXPECT_THAT(warnings(), testing::ElementsAre(HasSubstr("files on node a is not used")));
}

}  // namespace
}  // namespace steppe::server
