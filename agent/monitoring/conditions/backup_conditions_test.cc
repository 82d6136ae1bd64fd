#include "agent/model/settings/job_settings.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/schema/standby.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/repositories/backup_rules.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/standby.h"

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

TEST_F(BackupConditions, ACopyIsStaleAfterTwoIntervalsWithoutAnyFault) {
  schema::Standby standby;
  *standby.mutable_instance() = volumes::instance_of(home);
  standby.mutable_moment()->set_node_id(node);
  const WallTime copied_at = cluster.loop.wall();
  standby.set_copied_at(copied_at.unix_ns);
  write(tables::kStandbys.put(volumes::home_key(home), standby));

  const state::Snapshot snapshot = cluster.snapshot();
  job.set_namespace_("default");
  Findings early, late;
  examine_standbys(snapshot, job, copied_at + 9min, early);
  examine_standbys(snapshot, job, copied_at + 10min, late);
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
                               [](const auto& one) { return one.second.cause().contains("one server and no backup"); });
  };
  members.assign(3, {.voter = true, .stable_for = 1h});
  EXPECT_FALSE(is_asked());
  members.resize(1);
  EXPECT_TRUE(is_asked());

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

}  // namespace
}  // namespace steppe::conditions
