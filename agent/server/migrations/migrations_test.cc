#include "agent/server/migrations/migrations.h"

#include <gtest/gtest.h>

#include "agent/fleets/fleet.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/channel.pb.h"
#include "agent/schema/profile.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/server/membership/snapshot_file.h"
#include "agent/server/migrations/deleted_settings.h"
#include "agent/server/migrations/unchosen_settings.h"
#include "agent/state/packed.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"
#include "agent/volumes/moves.h"
#include "init/io/path_file.h"

namespace steppe::server::migrations {
namespace {

class OldRows {
 public:
  explicit OldRows(std::string_view fixture = "before-migrations-1.snap") {
    const std::string file = io::read_path("tests/data/" + std::string(fixture), Bytes::mib(1)).value();
    if (fixture.ends_with("/volume_move")) {
      schema::VolumeMove move;
      EXPECT_TRUE(move.ParseFromString(file));
      write({tables::kVolumeMoves.put(volumes::move_key(move), move)});
      return;
    }

    const std::vector<std::string> slices = SnapshotFileReader().feed(as_bytes(file)).value();

    state::PersistReader reader;
    for (const std::string& slice : slices) EXPECT_TRUE(reader.feed(as_bytes(state::unpack_slice(slice).value())).ok());
    store_.install(reader.finish().value());
  }

  state::Snapshot now() { return store_.snapshot(); }

  void write(const Writes& writes) {
    schema::LogItems command;
    command.mutable_writes()->Add(writes.begin(), writes.end());
    const auto done = store_.apply(now().index() + 1, schema::LOG_ITEMS, as_bytes(command.SerializeAsString()));
    EXPECT_TRUE(done.ok() && !done->refused);
  }

  bool has_late_verdicts(std::string_view id) {
    const state::Snapshot snapshot = now();
    const auto job = snapshot.job("default", id);
    EXPECT_TRUE(job.has_value());
    return !job || !fleets::stored_releases(snapshot, *job).no_late_verdicts();
  }

 private:
  state::Store store_;
};

TEST(Migrations, EachChangesItsFixtureAndGoesOnAfterAnyWrite) {
  uint32_t version = 0;
  for (const Migration& migration : all()) {
    SCOPED_TRACE(migration.name);
    EXPECT_EQ(migration.version, ++version);

    OldRows rows(migration.fixture);
    EXPECT_EQ(last_done(rows.now()), 0U);
    const size_t count = migration.writes(rows.now()).size();
    ASSERT_GT(count, 0U);

    for (size_t left = count; left > 0; --left) {
      const Writes writes = migration.writes(rows.now());
      ASSERT_EQ(writes.size(), left);
      rows.write({writes.front()});
    }
    EXPECT_TRUE(migration.writes(rows.now()).empty());
  }
}

TEST(Migrations, WhatNobodyHasChosenProtectsAndAChoiceStays) {
  OldRows rows;
  rows.write(keep_unchosen_settings(rows.now()));

  std::string values;
  for (const cluster_settings::Setting* setting : cluster_settings::all())
    values += std::string(setting->name) + "=" + setting->text(setting->value(rows.now())) + " ";
  EXPECT_EQ(values, "wait-for-homes=on standby-copies=off pin-images=on kept-pulls=off private-ports=on catch-up=off ");
  EXPECT_FALSE(cluster_settings::kPrivatePorts.stored(rows.now())) << "release 0.3.0 would close ports behind Traefik";
}

TEST(Migrations, AChosenCatchUpAndRoomForPullsStay) {
  OldRows rows;
  rows.write(
      cluster_settings::writes_for(rows.now(), {{&cluster_settings::kCatchUp, 1}, {&cluster_settings::kKeptPulls, 7}}));
  EXPECT_TRUE(keep_unchosen_settings(rows.now()).empty());
}

TEST(Migrations, OldBackupsGetTrialRestoresAndKeepTheirTarget) {
  OldRows rows;
  schema::BackupSettings expected = tables::kBackupSettings.list(rows.now()).at(0);
  expected.set_verify_interval(Duration(std::chrono::hours(24)).count());

  rows.write(schedule_trial_restores(rows.now()));
  EXPECT_EQ(tables::kBackupSettings.list(rows.now()).at(0).SerializeAsString(), expected.SerializeAsString());
}

TEST(Migrations, OnlyAChosenOffReachesTheJobs) {
  OldRows rows;
  rows.write(carry_project_verdicts(rows.now()));
  EXPECT_FALSE(rows.has_late_verdicts("web"));
  EXPECT_FALSE(rows.has_late_verdicts("agent"));
  EXPECT_TRUE(rows.has_late_verdicts("once"));

  OldRows unchosen;
  unchosen.write({tables::kFleetSettings.erase("settings"), tables::kRolloutSettings.erase("rebalance")});
  EXPECT_TRUE(carry_project_verdicts(unchosen.now()).empty());
  EXPECT_TRUE(carry_rollout_rebalance(unchosen.now()).empty());
}

TEST(Migrations, NoRebalanceReachesWhatDoesNotChooseForItself) {
  OldRows rows;
  schema::Rollout silent, asking;
  asking.mutable_spec()->set_rebalance(true);
  rows.write({tables::kRollouts.put("asking", asking), tables::kRollouts.put("silent", silent)});

  rows.write(carry_rollout_rebalance(rows.now()));
  const auto refuses = [](const schema::RolloutSpec& spec) { return spec.has_rebalance() && !spec.rebalance(); };
  EXPECT_TRUE(refuses(tables::kChannel.list(rows.now()).at(0).settings().rollout()));
  EXPECT_TRUE(refuses(tables::kProfiles.list(rows.now()).at(0).versions(0).spec()));
  EXPECT_FALSE(refuses(tables::kRollouts.list(rows.now()).at(0).spec()));
  EXPECT_TRUE(refuses(tables::kRollouts.list(rows.now()).at(1).spec()));
}

}  // namespace
}  // namespace steppe::server::migrations
