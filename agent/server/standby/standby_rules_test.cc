// The rules of standby copies on a real store, with the real scheduler.
#include "agent/server/standby/standby_rules.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/server/homes/home_changes.h"

#include <gmock/gmock.h>

#include "agent/model/disks/disk_fault.h"
#include "agent/model/edge.h"
#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/test_cluster.h"
#include "agent/server/standby/failover.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/sets/backup_payload.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/sets/handover.h"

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
    standby_.set_copied_at((placed() + -10s).unix_ns);
    standby_.mutable_moment()->set_node_id(a_);
    *standby_.mutable_moment()->add_volumes()->mutable_data() = home_.copies(0).data(0);
    standby_.mutable_moment()->mutable_volumes(0)->set_has_files(true);
    write({tables::kStandbys.put(key(), standby_)});
  }

  std::string add_host(const std::function<void(schema::Node&)>& change = {}) {
    return add_node([&](schema::Node& node) {
      const schema::DriverInfo healthy = node.drivers().at("exec");
      (*node.mutable_drivers())["docker"] = healthy;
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
  StandbyPlan plan() { return plan_standby(snapshot(), key()); }
  volumes::DataSet set() { return volumes::data_set(snapshot(), key()); }
  void store_standby() { write({tables::kStandbys.put(key(), standby_)}); }
  WallTime placed() { return {volumes::find_alloc(snapshot(), alloc_)->create_time()}; }
  std::optional<schema::Failover> automatic() { return automatic_failover(snapshot(), set(), placed() + 1min); }

  void go_down_at(WallTime time) {
    schema::LogNodeStatus command;
    command.set_node_id(a_);
    command.set_status("down");
    command.set_updated_at(time.unix_ns / std::nano::den);
    apply(schema::LOG_NODE_STATUS, command);
  }

  // Adds a group that has started on node a with these volumes, and returns the key of its home.
  std::string add_group(const std::string& name, const std::vector<std::string>& names) {
    schema::TaskGroup group = db_.task_groups(0);
    group.set_name(name);
    schema::Home home = home_;
    home.set_task_group(name);
    home.set_name("db." + name + "[0]");
    group.clear_tasks();
    home.mutable_copies(0)->clear_data();
    for (const std::string& volume : names) {
      schema::Task& task = *group.add_tasks() = db_.task_groups(0).tasks(0);
      task.set_name(volume);
      (*task.mutable_config())["volumes"].set_text(volume + ":/data");
      (*home.mutable_copies(0)->add_data() = home_.copies(0).data(0)).set_name(volume);
    }

    *db_.add_task_groups() = group;
    submit(db_);
    write(volumes::home_writes(snapshot(), home));
    return volumes::home_key(home);
  }

  // Adds a job like "db" with its volume on node a.
  schema::Home add_sharer(const std::string& id, const std::map<std::string, std::string>& meta = {}) {
    schema::Job other = db_;
    other.set_id(id);
    other.clear_meta();
    other.mutable_meta()->insert(meta.begin(), meta.end());
    submit(other);

    schema::Home home = home_;
    home.set_job_id(id);
    home.set_name(id + ".web[0]");
    write(volumes::home_writes(snapshot(), home));
    return home;
  }

  // Adds a volume with files on node a that no service writes to.
  schema::Home add_volume(const std::string& name) {
    schema::Home home = home_;
    home.clear_job_id();
    home.clear_task_group();
    home.set_name(name + "@0123abcd");
    home.mutable_copies(0)->mutable_data(0)->set_name(name);
    write(volumes::home_writes(snapshot(), home));
    return home;
  }

  Result<> lease() { return check_lease(snapshot(), set(), *volumes::find_alloc(snapshot(), alloc_)); }

  schema::Job db_ = job("db", 1);
  std::string a_, b_, alloc_;
  schema::Home home_;
  schema::Standby standby_;
};

TEST_F(StandbyRules, TheDefaultCopiesANamedVolumeOfAnySize) {
  begin();
  ASSERT_EQ(plan().need, Need::kRefresh);
  EXPECT_EQ(plan().request.max_bytes(), 0U);
  EXPECT_EQ(Duration(plan().request.max_pause()), 250ms);
  EXPECT_TRUE(plan().request.volumes(0).has_files());
}

TEST_F(StandbyRules, TheWaitForACopyIsKnownFromTheState) {
  begin({{job_settings::kStandby.key, "2m"}});
  write({tables::kStandbys.erase(key())});
  EXPECT_EQ(time_without_copy(snapshot(), plan(), placed() + 40s), 40s);
  EXPECT_EQ(time_without_copy(snapshot(), plan(), placed() + -1h), 0s);

  standby_.set_copied_at((placed() + 30s).unix_ns);
  store_standby();
  EXPECT_EQ(time_without_copy(snapshot(), plan(), placed() + 40s), 10s);
  EXPECT_EQ(time_without_copy(snapshot(), plan(), placed() + 1h), 2min);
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

TEST_F(StandbyRules, ANodeBelowTheFloorNeitherGivesNorTakesData) {
  begin();
  const auto set_version = [&](const std::string& id, const char* version) {
    schema::LogNodeRegister command;
    *command.mutable_node() = volumes::find_node(snapshot(), id)->decode();
    (*command.mutable_node()->mutable_attributes())["steppe.version"] = version;
    apply(schema::LOG_NODE_REGISTER, command);
    set_status(id, "ready");
  };
  const auto why_no_move = [&] {
    schema::VolumeMove move = volumes::rowless_move_from(a_, "default", model::kNamedVolume, "pg");
    move.set_target_node_id(b_);
    SeededRng rng(1);
    const auto begun = begin_writes(snapshot(), move, rng, now);
    return begun.ok() ? "" : begun.error().message();
  };
  EXPECT_EQ(why_no_move(), "");
  EXPECT_TRUE(volumes::data_loss(snapshot(), set(), now).by_failover);

  set_version(b_, "0.2.0");
  EXPECT_THAT(why_no_move(), HasSubstr("upgrade it first"));
  EXPECT_FALSE(volumes::data_loss(snapshot(), set(), now).by_failover);

  set_version(b_, "");
  set_version(a_, "0.2.0");
  EXPECT_THAT(why_no_move(), HasSubstr("upgrade it first"));
  EXPECT_THAT(plan().unfit, HasSubstr("upgrade it first"));
  EXPECT_EQ(plan().need, Need::kKeep);
}

TEST_F(StandbyRules, CopiesGoOnlyWhereTheJobCouldRun) {
  begin();
  add_host([](schema::Node& node) { node.set_node_pool("other"); });
  add_host([](schema::Node& node) { (*node.mutable_attributes())["steppe.version"] = "0.2.0"; });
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
  EXPECT_FALSE(automatic());

  // The allocation on the silent node is still that of the version without a lease.
  (*db_.mutable_meta())[job_settings::kFailover.key] = "auto";
  submit(db_);
  EXPECT_FALSE(automatic());
}

TEST_F(StandbyRules, APlannedStopFailsOverOnlyToACopyFromAfterIt) {
  begin({{job_settings::kFailover.key, "20s"}});
  EXPECT_FALSE(volumes::stopped_at(snapshot(), set()));

  report(alloc_, "complete");
  set_status(a_, "down");
  const std::optional<WallTime> stopped_at = volumes::stopped_at(snapshot(), set());
  ASSERT_TRUE(stopped_at);
  EXPECT_FALSE(automatic());

  standby_.set_copied_at(stopped_at->unix_ns);
  write({tables::kStandbys.put(key(), standby_)});
  EXPECT_TRUE(automatic());
}

TEST_F(StandbyRules, ARolloutsRebootIsWaitedOutUntilItGivesTheNodeUp) {
  begin({{job_settings::kFailover.key, "20s"}});
  auto stay = tables::kNodeStays.find_or_new(snapshot(), a_).row;
  stay.add_alloc_ids(alloc_);
  write({tables::kNodeStays.put(a_, stay)});
  set_status(a_, "down");
  EXPECT_FALSE(automatic());

  write({tables::kNodeStays.erase(a_)});
  EXPECT_TRUE(automatic());
}

TEST_F(StandbyRules, AnInstanceThatMayOverlapFailsOverToACopyOfAnyAge) {
  begin({{job_settings::kFailover.key, "overlap"}});
  EXPECT_FALSE(set().policy.lease);
  EXPECT_FALSE(automatic());

  report(alloc_, "complete");
  go_down_at(placed() + 24h);
  EXPECT_TRUE(automatic_failover(snapshot(), set(), placed() + 48h));
  set_status(b_, "down");
  EXPECT_FALSE(automatic());
}

TEST_F(StandbyRules, OnlyAnInstanceThatMayOverlapIsHandedOver) {
  begin({{job_settings::kFailover.key, "auto"}});
  EXPECT_FALSE(volumes::can_hand_over(snapshot(), set()));
  EXPECT_FALSE(scheduler::awaits_new_home(snapshot(), *volumes::find_alloc(snapshot(), alloc_)));

  start_on(b_);
  EXPECT_TRUE(relieved_allocs(snapshot(), set()).empty());
}

TEST_F(StandbyRules, AHandoverStopsTheOldAllocationOnlyWhenItsSuccessorRuns) {
  begin({{job_settings::kFailover.key, "overlap"}});
  EXPECT_TRUE(planned_handover(snapshot(), set()));
  EXPECT_FALSE(volumes::must_leave_home(snapshot(), set()));
  EXPECT_TRUE(scheduler::awaits_new_home(snapshot(), *volumes::find_alloc(snapshot(), alloc_)));

  start_on(b_);
  run(evaluation("db", "service", "node-drain"));
  ASSERT_EQ(live("db").size(), 2U);
  EXPECT_TRUE(relieved_allocs(snapshot(), set()).empty());

  for (const auto& alloc : live("db")) report(alloc.id(), "running");
  const std::vector<AllocId> relieved = relieved_allocs(snapshot(), set());
  ASSERT_EQ(relieved.size(), 1U);
  EXPECT_EQ(relieved[0].text(), alloc_);
}

TEST_F(StandbyRules, AHomeThatDiesBeforeItsFirstCopyIsTakenBack) {
  begin({{job_settings::kFailover.key, "overlap"}});
  start_on(b_);
  forget_complete_copy(standby_);
  standby_.mutable_failover()->set_node_id(b_);
  store_standby();
  set_status(b_, "down");
  EXPECT_TRUE(homes_taken_back(snapshot(), set()).empty()) << "the owner has chosen that home";

  standby_.mutable_failover()->set_automatic(true);
  store_standby();
  const std::vector<schema::Home> homes = homes_taken_back(snapshot(), set());
  ASSERT_EQ(homes.size(), 1U);
  EXPECT_EQ(homes[0].copies(0).node_id(), a_);
  EXPECT_TRUE(homes[0].copies(1).released());

  set_status(b_, "ready");
  EXPECT_TRUE(homes_taken_back(snapshot(), set()).empty());
}

TEST_F(StandbyRules, AnOrderlyShutdownIsWaitedOut) {
  begin({{job_settings::kFailover.key, "20s"}});
  go_down_at(placed());
  EXPECT_TRUE(automatic());

  standby_.set_shut_down(true);
  store_standby();
  EXPECT_FALSE(automatic());
}

TEST_F(StandbyRules, TheLimitCountsFromTheCopyToTheLastContact) {
  begin({{job_settings::kFailover.key, "20s"}});
  const WallTime later = placed() + 24h;
  EXPECT_EQ(volumes::data_loss(snapshot(), set(), later).least(), 24h + 10s + 20s);

  go_down_at(placed() + 14min);
  EXPECT_TRUE(automatic_failover(snapshot(), set(), later));
  go_down_at(placed() + 16min);
  EXPECT_FALSE(automatic_failover(snapshot(), set(), later));

  (*db_.mutable_meta())[job_settings::kFailoverLoss.key] = "any";
  submit(db_);
  EXPECT_TRUE(automatic_failover(snapshot(), set(), later));
}

TEST_F(StandbyRules, AnOutageOfTheServersIsNoLoss) {
  begin({{job_settings::kFailover.key, "20s"}});
  volumes::note_renewal(set(), placed(), standby_);
  volumes::note_renewal(set(), placed() + 1min, standby_);
  store_standby();

  go_down_at(placed() + 8h);
  EXPECT_EQ(volumes::data_loss(snapshot(), set(), placed() + 9h).by_failover, 160s + 20s);
}

TEST_F(StandbyRules, ALeaseOfANodeThatCountsAsDownIsAContact) {
  begin({{job_settings::kFailover.key, "20s"}});
  volumes::note_renewal(set(), placed(), standby_);
  go_down_at(placed());
  volumes::note_renewal(set(), placed() + 1min, standby_);
  store_standby();

  EXPECT_EQ(volumes::data_loss(snapshot(), set(), placed() + 9h).by_failover, 70s + 20s);
}

TEST_F(StandbyRules, APartialOrDamagedCopyNeverStartsUnasked) {
  begin({{job_settings::kFailover.key, "20s"}});
  go_down_at(placed());
  standby_.set_damage("a file differs");
  store_standby();
  EXPECT_FALSE(automatic());

  standby_.clear_damage();
  standby_.mutable_moment()->add_left_out();
  store_standby();
  EXPECT_FALSE(automatic());
  EXPECT_FALSE(volumes::data_loss(snapshot(), set(), placed()).least());
}

TEST_F(StandbyRules, NoAutomaticFailoverUndoesARestore) {
  begin({{job_settings::kFailover.key, "20s"}});
  go_down_at(placed());
  schema::BackupRepository repository;
  repository.mutable_restore()->set_status("complete");
  repository.mutable_restore()->set_ended_at((placed() + -5s).unix_ns);
  write({tables::kBackupRepositories.put("homes/default/db.web.0", repository)});
  EXPECT_FALSE(automatic());
  EXPECT_FALSE(volumes::data_loss(snapshot(), set(), placed()).by_failover);

  standby_.set_copied_at((placed() + -4s).unix_ns);
  store_standby();
  EXPECT_TRUE(automatic());
}

TEST_F(StandbyRules, KeepingOneCopyOfASetReleasesAllItsFormerHomes) {
  begin();
  start_on(b_);
  volumes::make_newest(home_, a_, 2);
  write(volumes::home_writes(snapshot(), home_));
  add_group("api", {"pg"});
  add_group("mail", {"spool"});
  EXPECT_TRUE(volumes::meets_former_home(set()));

  schema::HomeChangeRequest request;
  request.set_job_id("db");
  request.set_instance("api");
  request.set_action("keep");
  request.set_node(a_);
  const std::vector<schema::Home> kept = owners_choice(snapshot(), "default", request).value();
  EXPECT_EQ(kept.size(), 2U);

  for (const schema::Home& home : kept) write(volumes::home_writes(snapshot(), home));
  EXPECT_FALSE(volumes::meets_former_home(set()));
}

TEST_F(StandbyRules, ADeadDiskUnderALiveAgentFailsOver) {
  begin({{job_settings::kFailover.key, "20s"}});
  const auto describe = [&](const auto& change) {
    schema::LogNodeRegister command;
    *command.mutable_node() = volumes::find_node(snapshot(), a_)->decode();
    change(*command.mutable_node());
    apply(schema::LOG_NODE_REGISTER, command);
  };

  describe([](schema::Node& node) { model::describe_volume_disks({{model::DiskFault::kHung, "", "other"}}, node); });
  EXPECT_FALSE(automatic());

  const model::FailingDisk own{model::DiskFault::kUnreadable, "EIO"};
  describe([&](schema::Node& node) { model::describe_own_disk(&own, node); });
  EXPECT_TRUE(automatic());
}

TEST_F(StandbyRules, GroupsThatShareVolumesHaveOneCopyWithEachVolumeOnce) {
  begin();
  add_group("api", {"pg", "media"});
  const std::string by_way_of_api = add_group("cron", {"media"}), apart = add_group("mail", {"spool"});

  EXPECT_EQ(volumes::data_set(snapshot(), by_way_of_api).key(), key());
  EXPECT_EQ(volumes::data_set(snapshot(), apart).key(), apart);
  EXPECT_EQ(volumes::data_sets(snapshot(), volumes::homes_on(snapshot(), a_)).size(), 2U);
  EXPECT_EQ(plan().request.volumes_size(), 2);

  EXPECT_EQ(plan_standby(snapshot(), by_way_of_api).need, Need::kKeep);
  *standby_.mutable_moment()->mutable_volumes() = plan().request.volumes();
  store_standby();
  EXPECT_EQ(plan_standby(snapshot(), by_way_of_api).need, Need::kDelete);
}

TEST_F(StandbyRules, ASetThatIsHalfMovedIsNotCopied) {
  begin();
  const std::string api = add_group("api", {"pg", "media"});
  schema::Home behind = tables::kHomes.find(snapshot(), api).value();
  behind.mutable_copies(0)->mutable_data(0)->set_moved_to(b_);
  write(volumes::home_writes(snapshot(), behind));
  home_.mutable_copies(0)->mutable_data(0)->set_moved_to(b_);
  start_on(b_);

  EXPECT_EQ(set().state, volumes::DataState::kSplit);
  EXPECT_EQ(plan().need, Need::kKeep);
}

TEST_F(StandbyRules, ARestoreAndAMoveExcludeEachOther) {
  begin();
  schema::VolumeMove move = volumes::move_from(a_, "default", "pg", "");
  move.set_target_node_id(b_);
  move.set_status(volumes::kMoveRunning);
  write({put_move(move)});
  EXPECT_THAT(set().check(volumes::DataAction::kRestore).error().message(), HasSubstr("is being moved"));

  schema::BackupRepository repository;
  repository.mutable_restore()->set_status("running");
  write({tables::kVolumeMoves.erase(move.source_id()),
         tables::kBackupRepositories.put("homes/default/db.web.0", repository)});
  SeededRng rng(1);
  EXPECT_THAT(begin_writes(snapshot(), move, rng, placed()).error().message(), HasSubstr("is being restored"));
  EXPECT_EQ(plan().need, Need::kKeep);
  EXPECT_TRUE(lease().ok());
}

TEST_F(StandbyRules, AFailoverEndsARunningMove) {
  begin();
  schema::VolumeMove move = volumes::move_from(a_, "default", "pg", "");
  move.set_status(volumes::kMoveRunning);
  write({put_move(move)});

  schema::Failover failover;
  failover.set_node_id(b_);
  SeededRng rng(1);
  write(begin_failover(snapshot(), standby_.instance(), failover, rng, placed()).value());
  EXPECT_EQ(move_row(snapshot(), move.source_id()).value().status(), volumes::kMoveFailed);
  EXPECT_EQ(set().state, volumes::DataState::kInstalling);
}

TEST_F(StandbyRules, AFailoverEndsTheLease) {
  begin({{job_settings::kFailover.key, "20s"}});
  EXPECT_FALSE(automatic());
  EXPECT_EQ(open_leases(snapshot(), set()).longest, 20s);
  EXPECT_TRUE(lease().ok());

  set_status(a_, "down");
  const std::optional<schema::Failover> failover = automatic();
  ASSERT_TRUE(failover);
  EXPECT_EQ(failover->node_id(), b_);
  EXPECT_FALSE(failover->replace());

  SeededRng rng(1);
  write(begin_failover(snapshot(), standby_.instance(), *failover, rng, {}).value());
  EXPECT_THAT(lease().error().message(), HasSubstr("is failing over"));
  EXPECT_THAT(begin_failover(snapshot(), standby_.instance(), *failover, rng, {}).error().message(),
              HasSubstr("already"));
}

TEST_F(StandbyRules, JobsOnOneVolumeHaveOneCopyAndOneBackup) {
  begin({{job_settings::kFailover.key, "20s"}});
  const schema::Home other = add_sharer("worker");
  EXPECT_EQ(volumes::data_set(snapshot(), volumes::home_key(other)).key(), key());
  EXPECT_EQ(volumes::backup_payloads(snapshot(), set()).size(), 1U);

  set_status(a_, "down");
  EXPECT_FALSE(automatic()) << "the other writer has no lease";
}

TEST_F(StandbyRules, OneJobDoesNotTurnOffTheCopyOfAnother) {
  begin();
  add_sharer("worker", {{job_settings::kStandby.key, "off"}});
  EXPECT_EQ(plan().need, Need::kRefresh);

  (*db_.mutable_meta())[job_settings::kStandby.key] = "off";
  submit(db_);
  EXPECT_EQ(plan().need, Need::kDelete);
}

TEST_F(StandbyRules, AVolumeWithoutAJobIsCopiedAndBackedUpUnderItsName) {
  begin();
  const std::string its_key = volumes::home_key(add_volume("reports"));
  EXPECT_EQ(plan_standby(snapshot(), its_key).need, Need::kRefresh);

  const auto payloads = volumes::backup_payloads(snapshot(), volumes::data_set(snapshot(), its_key));
  ASSERT_EQ(payloads.size(), 1U);
  EXPECT_EQ(payloads[0].repository().path(), "homes/default/volumes/reports.0123abcd");
  EXPECT_EQ(volumes::homes_named(snapshot(), "default", "reports").homes.size(), 1U);
  EXPECT_EQ(volumes::homes_named(snapshot(), "default", "pg").homes.size(), 1U);
}

TEST_F(StandbyRules, APeriodicJobHasItsVolumeBeforeARunHasBeenRecorded) {
  begin();
  const schema::Home volume = add_volume("reports");
  add_volume("other");

  schema::Job report = db_;
  report.set_id("report");
  report.set_type("batch");
  report.mutable_periodic()->set_enabled(true);
  (*report.mutable_task_groups(0)->mutable_tasks(0)->mutable_config())["volumes"].set_text("reports:/data");
  submit(report);

  const std::vector<schema::Home> homes = volumes::homes_named(snapshot(), "default", "report").homes;
  ASSERT_EQ(homes.size(), 1U);
  EXPECT_EQ(homes[0].name(), volume.name());
}

TEST_F(StandbyRules, AVolumeOfAnInstanceHasNoSecondHistory) {
  begin();
  EXPECT_TRUE(volumes::data_to_save(snapshot(), add_volume("pg")).empty());
}

TEST_F(StandbyRules, AVolumeWithTheNameOfAJobIsNamedAsAVolume) {
  begin();
  const schema::Home volume = add_volume("db");
  EXPECT_EQ(volumes::word_for(snapshot(), volume), "volume db");
  EXPECT_EQ(volumes::homes_named(snapshot(), "default", "db").homes.at(0).name(), home_.name());
  EXPECT_EQ(volumes::homes_named(snapshot(), "default", "volume db").homes.at(0).name(), volume.name());
}

TEST_F(StandbyRules, LongerPausesAreRarer) {
  begin();
  EXPECT_EQ(volumes::copy_interval(set()), 5min);

  standby_.set_paused(Duration(1s).count());
  store_standby();
  EXPECT_EQ(volumes::copy_interval(set()), 20min);

  standby_.set_paused(Duration(10s).count());
  store_standby();
  EXPECT_EQ(volumes::copy_interval(set()), 1h);
}

}  // namespace
}  // namespace steppe::server
