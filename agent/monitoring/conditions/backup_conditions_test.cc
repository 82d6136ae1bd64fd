#include "agent/model/settings/job_settings.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/snapshots/backup_state.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/standby.h"
#include "init/base/version.h"

namespace steppe::conditions {
namespace {

using namespace std::chrono_literals;

// The job "db" has a host volume on the one node.
class BackupConditions : public WatchedCluster {
 protected:
  BackupConditions() {
    schema::TaskGroup& group = *job.mutable_task_groups(0);
    schema::VolumeRequest& block = (*group.mutable_volumes())["v"];
    block.set_type("host");
    block.set_source("pg");
    group.mutable_tasks(0)->add_volume_mounts()->set_volume("v");
    group.mutable_tasks(0)->mutable_volume_mounts(0)->set_destination("/pg");
    group.set_count(0);
    submit(job);

    home.set_namespace_("default");
    home.set_job_id("db");
    home.set_task_group(group.name());
    home.set_name("db." + group.name() + "[0]");
    schema::HomeCopy& copy = *home.add_copies();
    copy.set_node_id(node);
    copy.set_node_name("pi");
    copy.add_data()->set_kind(model::kHostVolume);
    copy.mutable_data(0)->set_name("pg");
    copy.mutable_data(0)->set_path("/srv/pg");
    write(tables::kHomes.put(volumes::home_key(home), home));
  }

  static io::Task<void> commit(server::Core& core, schema::ItemWrite row) {
    const auto done = co_await server::ItemBatch().add(std::move(row)).commit(core);
    EXPECT_TRUE(done.ok());
  }
  void write(schema::ItemWrite row) { cluster.run(commit(cluster.server->core(), std::move(row))); }

  bool is_reported(const Kind& kind) const { return account().contains(std::string(kind.name) + ": "); }

  schema::Job job = server::test_job("db");
  schema::Home home;
};

TEST_F(BackupConditions, DataIsUnprotectedWithoutARecentCopy) {
  pass(10min);
  EXPECT_FALSE(is_reported(kDataUnprotected));
  pass(6min);
  EXPECT_TRUE(account().contains("has its host volume pg only on node pi")) << account();

  schema::Standby standby;
  standby.set_node_id("other");
  standby.set_copied_at((cluster.loop.wall() + -55min).unix_ns);
  write(tables::kStandbys.put(volumes::home_key(home), standby));
  pass(5s);
  EXPECT_FALSE(is_reported(kDataUnprotected));
}

TEST_F(BackupConditions, ANodeBelowTheFloorIsNamedAndProtectsNothing) {
  const auto set_version = [&](std::string_view version) {
    schema::NodeRegisterRequest request;
    *request.mutable_node() = volumes::find_node(cluster.snapshot(), node)->decode();
    (*request.mutable_node()->mutable_attributes())["steppe.version"] = version;
    cluster.call<Method::kNodeRegister>(request);
  };

  set_version("0.2.0");
  submit(server::test_job("new"));
  pass(16min);
  EXPECT_TRUE(account().contains("agent-too-old: Its agent 0.2.0 is older than")) << account();
  EXPECT_TRUE(account().contains("cannot be placed: the agent is older than")) << account();

  schema::Standby standby;
  standby.set_node_id(node);
  standby.set_copied_at(cluster.loop.wall().unix_ns);
  write(tables::kStandbys.put(volumes::home_key(home), standby));
  pass(5s);
  EXPECT_TRUE(account().contains("has its host volume pg only on node pi")) << account();

  set_version(kReleaseVersion);
  cluster.settle();
  EXPECT_EQ(cluster.allocs("new").size(), 1U);
  pass(2min);
  EXPECT_FALSE(is_reported(kAgentTooOld));
}

TEST_F(BackupConditions, ACopyIsStaleAfterTwoIntervalsWithoutAnyFault) {
  schema::Standby standby;
  *standby.mutable_instance() = volumes::instance_of(home);
  standby.mutable_moment()->set_node_id(node);
  const WallTime copied_at = cluster.loop.wall();
  standby.set_copied_at(copied_at.unix_ns);
  write(tables::kStandbys.put(volumes::home_key(home), standby));

  const state::Snapshot snapshot = cluster.snapshot();
  Findings early{Subject::job("default", job.id()), ""}, late = early;
  examine_standbys(snapshot, copied_at + 9min, early);
  examine_standbys(snapshot, copied_at + 10min, late);
  EXPECT_TRUE(early.found.empty());
  ASSERT_EQ(late.found.size(), 1U);
  EXPECT_TRUE(late.found.begin()->second.condition.cause().contains("is due one every 5m"));
}

TEST_F(BackupConditions, ABackupProtectsDataForTwoIntervals) {
  schema::BackupSettings settings;
  settings.set_interval(Duration(10min).count());
  write(*cluster.server->core().keyring->seal_item(tables::kBackupSettings, server::kBackupSettingsRow,
                                                   settings.SerializeAsString(), ""));
  schema::BackupRepository row = server::repository_of(home);
  row.mutable_latest()->set_time(cluster.loop.wall().unix_ns);
  row.set_error("no room");
  write(tables::kBackupRepositories.put(row.path(), row));

  pass(30min);
  EXPECT_TRUE(is_reported(kBackupsPaused));
  EXPECT_TRUE(is_reported(kBackupFailing));
  EXPECT_FALSE(is_reported(kDataUnprotected));
  pass(6min);
  EXPECT_TRUE(is_reported(kDataUnprotected));

  (*job.mutable_meta())[job_settings::kBackup.key] = "off";
  submit(job);
  pass(5s);
  EXPECT_FALSE(is_reported(kDataUnprotected));
}

TEST_F(BackupConditions, AnOnlyServerNeedsBackups) {
  const auto is_asked = [&] {
    pass(3s);
    const auto& pending = monitor.tracker().pending();
    return std::ranges::any_of(pending,
                               [](const auto& one) { return one.second.cause().contains("cluster has one server"); });
  };
  members.assign(3, {.voter = true, .stable_for = 1h});
  EXPECT_FALSE(is_asked());
  members.resize(1);
  EXPECT_TRUE(is_asked());

  schema::SnapshotScheduleStatus schedule;
  schedule.set_interval(Duration(1h).count());
  const auto is_asked_with_schedule = [&] {
    write(tables::kBackupStatus.put(server::kBackupRow, schedule));
    return is_asked();
  };
  EXPECT_TRUE(is_asked_with_schedule()) << "nobody has the recovery key";
  schedule.set_printed_key_id(cluster.server->core().keyring->recovery_key());
  EXPECT_FALSE(is_asked_with_schedule());
  schedule.set_on_server_disk(true);
  EXPECT_TRUE(is_asked_with_schedule());

  write(*cluster.server->core().keyring->seal_item(tables::kBackupSettings, server::kBackupSettingsRow, "", ""));
  EXPECT_FALSE(is_asked());
}

TEST_F(BackupConditions, ARunningRestoreIsNotAdvisedAgain) {
  schema::BackupRepository row = server::repository_of(home);
  row.mutable_latest()->set_time(cluster.loop.wall().unix_ns);
  const auto advice = [&] {
    write(tables::kBackupRepositories.put(row.path(), row));
    Findings out;
    return out.add(kDataLost, "", {"lost", how_to_recover(cluster.snapshot(), home).value_or("")})
        .condition.next_step();
  };
  EXPECT_TRUE(advice().contains("steppe backup restore"));

  row.mutable_restore()->set_status("running");
  row.mutable_restore()->set_node_name("spare");
  EXPECT_EQ(advice(), "Wait for the restore that runs on node spare.");
}

TEST_F(BackupConditions, TheAdvisedRestoreOverwritesOnlyANewerCopy) {
  schema::BackupRepository row = server::repository_of(home);
  row.mutable_latest()->set_time((cluster.loop.wall() + -1h).unix_ns);
  write(tables::kBackupRepositories.put(row.path(), row));

  schema::Standby standby;
  *standby.mutable_instance() = volumes::instance_of(home);
  standby.set_node_id(node);
  standby.mutable_moment()->set_node_id(node);
  const auto advice_with_copy = [&](Duration age) {
    standby.set_copied_at((cluster.loop.wall() + -age).unix_ns);
    write(tables::kStandbys.put(volumes::home_key(home), standby));
    Findings out;
    const Advice advice = how_to_recover(cluster.snapshot(), home).value_or("");
    return out.add(kDataLost, "", {"lost", advice}).condition.next_step();
  };
  EXPECT_TRUE(advice_with_copy(1min).contains("backup restore -overwrite")) << advice_with_copy(1min);
  EXPECT_FALSE(advice_with_copy(2h).contains("-overwrite"));
}

TEST_F(BackupConditions, AClusterThatDoesNotWriteToItsTargetMayMissLaterBackups) {
  schema::BackupRepository row = server::repository_of(home);
  row.mutable_latest()->set_time(cluster.loop.wall().unix_ns);
  write(tables::kBackupRepositories.put(row.path(), row));
  const auto mentions_later_ones = [&] {
    Findings out;
    const Advice advice = how_to_recover(cluster.snapshot(), home).value_or("");
    return out.add(kDataLost, "", {"lost", advice}).condition.next_step().contains("or a later one");
  };
  EXPECT_TRUE(mentions_later_ones());

  write(tables::kBackupWriter.put(server::kBackupSettingsRow, ""));
  EXPECT_FALSE(mentions_later_ones());
}

TEST_F(BackupConditions, AFailedTrialAndAPartialBackupAreReported) {
  write(*cluster.server->core().keyring->seal_item(tables::kBackupSettings, server::kBackupSettingsRow, "", ""));
  schema::BackupRepository row = server::repository_of(home);
  row.set_restored_at(Duration(24h).count());
  row.mutable_trial()->set_error("bad pack");
  write(tables::kBackupRepositories.put(row.path(), row));
  pass(7min);
  EXPECT_TRUE(account().contains("last restored at 1970-01-02T00:00:00Z: bad pack")) << account();

  row.mutable_latest()->add_left_out("host volume pg: a device file");
  write(tables::kBackupRepositories.put(row.path(), row));
  pass(7min);
  EXPECT_TRUE(account().contains("lacks host volume pg")) << account();
}

// The project "shop" has four services on a node that was removed. "a" has backups off, and "b" a dump command.
class ProjectBackups : public BackupConditions {
 protected:
  ProjectBackups() {
    schema::Job shop = server::test_job("shop");
    shop.clear_task_groups();
    (*shop.mutable_meta())[job_settings::kTogether.key] = "true";
    for (const std::string name : {"a", "b", "c", "d"}) {
      schema::TaskGroup& group = *shop.add_task_groups() = job.task_groups(0);
      group.set_name(name);
      if (group.networks().empty()) group.add_networks();
      group.mutable_networks(0)->set_mode("bridge");
      schema::Home& its = homes.emplace_back(home);
      its.set_job_id("shop");
      its.set_task_group(name);
      its.set_name("shop." + name + "[0]");
      its.mutable_copies(0)->set_node_id("removed");
      write(tables::kHomes.put(volumes::home_key(its), its));
    }

    (*shop.mutable_task_groups(0)->mutable_meta())[job_settings::kBackup.key] = "off";
    auto& commands = *shop.mutable_task_groups(1)->mutable_tasks(0)->mutable_meta();
    commands[job_settings::kBackupDump.key] = "dump";
    commands[job_settings::kBackupLoad.key] = "load";
    submit(shop);
  }

  schema::BackupRepository save(const schema::Home& in, int64_t time, const std::vector<std::string>& instances = {}) {
    schema::BackupRepository row = server::repository_of(in);
    row.mutable_latest()->set_time(time);
    row.mutable_latest()->mutable_instances()->Add(instances.begin(), instances.end());
    write(tables::kBackupRepositories.put(row.path(), row));
    server::describe_repository(cluster.snapshot(), row);
    return row;
  }

  std::optional<WallTime> saved_at() {
    return volumes::backed_up_at(cluster.snapshot(),
                                 volumes::data_set(cluster.snapshot(), volumes::home_key(homes[0])));
  }

  std::vector<schema::Home> homes;
};

TEST_F(ProjectBackups, FilesShareARepositoryAndADumpHasItsOwn) {
  std::string paths;
  for (const auto& [path, row] : server::repositories_for(cluster.snapshot(), homes)) paths += path + " ";
  EXPECT_EQ(paths, "homes/default/shop.b.0 homes/default/shop.c.0 ");

  const schema::BackupRepository first = save(homes[2], 1), second = save(homes[3], 1);
  EXPECT_EQ(first.set_name(), "shop");
  EXPECT_EQ(first.lacking_instances_size(), 3);
  EXPECT_TRUE(server::has_outdated_backup(cluster.snapshot(), first));
  EXPECT_EQ(second.superseded_by(), first.path());
  EXPECT_FALSE(second.needs_restore());
}

TEST_F(ProjectBackups, TheOldestServiceCountsAlsoInTheRepositoryOfARemovedOne) {
  save(homes[1], 9);
  save(homes[2], 2);
  EXPECT_FALSE(saved_at().has_value());
  save(homes[3], 3);
  EXPECT_EQ(saved_at(), WallTime{2});

  schema::Home removed = homes[0];
  removed.set_name("shop.removed[0]");
  EXPECT_EQ(save(removed, 5, {homes[2].name(), homes[3].name()}).superseded_by(), "homes/default/shop.c.0");
  EXPECT_EQ(saved_at(), WallTime{5});
}

}  // namespace
}  // namespace steppe::conditions
