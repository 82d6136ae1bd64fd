#include "agent/server/backups/backup_rules.h"

#include <gtest/gtest.h>

#include <fstream>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;

schema::BackupSettings settings_for(const std::string& target) {
  schema::BackupSettings settings;
  settings.set_target(target);
  return settings;
}

TEST(BackupRules, SettingsGetDefaultsAndAreChecked) {
  schema::BackupSettings settings = settings_for("s3://bucket/home/");
  ASSERT_TRUE(complete_backup_settings(settings).ok());
  EXPECT_EQ(settings.target(), "s3://bucket/home");
  EXPECT_EQ(Duration(settings.interval()), 6h);
  EXPECT_EQ(settings.keep_last(), 8);

  settings.set_keep_daily(-1);
  EXPECT_TRUE(complete_backup_settings(settings).error().message().contains("from 0 to 1000"));
  settings = settings_for("relative");
  EXPECT_TRUE(complete_backup_settings(settings).error().message().contains("absolute directory"));
  settings = settings_for("/mnt");
  settings.set_region("west");
  EXPECT_TRUE(complete_backup_settings(settings).error().message().contains("needs an s3:// target"));
}

TEST(BackupRules, ARepeatedSetupKeepsWhatItIsNotGiven) {
  schema::BackupSettings before = settings_for("s3://bucket/home");
  ASSERT_TRUE(complete_backup_settings(before).ok());
  before.set_endpoint("https://s3.example.org");
  before.set_keep_monthly(36);

  schema::BackupSettings settings = settings_for("s3://bucket/home/");
  keep_backup_settings(before, settings);
  EXPECT_EQ(settings.SerializeAsString(), before.SerializeAsString());
  EXPECT_FALSE(keeps_fewer_backups(before, settings));

  settings = settings_for("/mnt");
  settings.set_keep_daily(0);
  keep_backup_settings(before, settings);
  EXPECT_EQ(settings.endpoint(), "");
  EXPECT_EQ(settings.keep_daily(), 0);
  EXPECT_EQ(settings.keep_monthly(), 36);
  EXPECT_TRUE(keeps_fewer_backups(before, settings));
}

TEST(BackupRules, ABackupIsDueByIntervalFailureRequestOrAWrongClock) {
  schema::BackupSettings settings = settings_for("/mnt");
  ASSERT_TRUE(complete_backup_settings(settings).ok());
  const WallTime now = WallTime() + std::chrono::days(20'000);
  schema::BackupRepository row;
  EXPECT_LE(backup_due_at(settings, row, now), now);

  row.set_attempted_at(now.unix_ns);
  EXPECT_EQ(backup_due_at(settings, row, now), now + 6h);
  EXPECT_EQ(backup_due_at(settings, row, now + -7h), now + -7h);
  row.set_error("no room");
  EXPECT_EQ(backup_due_at(settings, row, now), now + 5min);
  row.set_requested_at(1);
  EXPECT_EQ(backup_due_at(settings, row, now), now);
}

TEST(BackupRules, SamplesTakeTurnsUntilOneFails) {
  schema::BackupRepository row;
  EXPECT_EQ(check_arguments(row, 39).back(), "--read-data-subset=20/20");
  EXPECT_EQ(check_arguments(row, 40).back(), "--read-data-subset=1/20");
  row.set_check_error("repository contains errors");
  EXPECT_EQ(check_arguments(row, 41).back(), "--read-data");
}

TEST(BackupRules, TrialsAreScheduledOnlyWithAnInterval) {
  schema::BackupSettings settings = settings_for("/mnt");
  ASSERT_TRUE(complete_backup_settings(settings).ok());
  const WallTime now = WallTime() + std::chrono::days(20'000);
  schema::BackupRepository row;
  row.set_created_at(now.unix_ns);
  row.mutable_latest()->set_time(now.unix_ns);
  EXPECT_FALSE(trial_due_at(settings, row, now).has_value());

  settings.set_verify_interval(Duration(24h).count());
  EXPECT_EQ(trial_due_at(settings, row, now), now + 24h);
  row.mutable_trial()->set_attempted_at((now + 24h).unix_ns);
  row.mutable_trial()->set_error("no room");
  EXPECT_EQ(trial_due_at(settings, row, now + 24h), now + 25h);

  settings.set_verify_interval(1);
  EXPECT_TRUE(complete_backup_settings(settings).error().message().contains("trial restores"));
}

TEST(BackupRules, StoredRowsOfSetsAndTrialsOpen) {
  schema::BackupStatusReply stored, expected;
  std::ifstream bytes("tests/data/backup-rows-2/rows.bin"), text("tests/data/backup-rows-2/rows.json");
  ASSERT_TRUE(stored.ParseFromIstream(&bytes));
  std::string json;
  std::getline(text, json, '\0');
  ASSERT_TRUE(schema::read_json(json, &expected).ok());
  EXPECT_EQ(schema::write_json(stored), schema::write_json(expected));

  ASSERT_EQ(stored.repositories_size(), 1);
  schema::MomentManifest manifest;
  ASSERT_TRUE(manifest.ParseFromString(stored.repositories(0).restore().manifest()));
  EXPECT_EQ(manifest.id(), "b1");
}

TEST(BackupRules, ASetupPrunesAFailingRepositoryOnce) {
  schema::BackupSettings settings = settings_for("/mnt");
  ASSERT_TRUE(complete_backup_settings(settings).ok());
  const WallTime now = WallTime() + std::chrono::days(20'000);
  settings.set_configured_at(now.unix_ns);
  schema::BackupRepository row;
  row.set_checked_at(now.unix_ns - 1);
  EXPECT_GT(check_due_at(settings, row, now), now);

  row.set_error("no room");
  EXPECT_TRUE(check_is_due(settings, row, now));
  row.set_checked_at(now.unix_ns);
  EXPECT_FALSE(check_is_due(settings, row, now));
}

TEST(BackupRules, AFirstSetupWithOneRuleHasTheOtherDefaults) {
  schema::BackupSettings settings = settings_for("/mnt");
  settings.set_keep_monthly(36);
  keep_backup_settings(first_backup_settings(), settings);
  EXPECT_EQ(settings.keep_monthly(), 36);
  EXPECT_EQ(settings.keep_daily(), 7);
  EXPECT_NE(settings.verify_interval(), 0);
}

TEST(BackupRules, RetentionAlwaysKeepsTheLatest) {
  schema::BackupSettings settings;
  settings.set_keep_daily(3);
  EXPECT_TRUE(std::ranges::contains(forget_arguments(settings), "--keep-last=1"));
}

TEST(BackupRules, AGroupOverridesItsJobAndMistakesAreNamed) {
  schema::Job job;
  job.set_type("service");
  schema::TaskGroup& group = *job.add_task_groups();
  schema::Task& task = *group.add_tasks();
  task.set_name("db");
  const auto refusal = [&] { return model::check_backup_policies(job).error().message(); };

  (*job.mutable_meta())[job_settings::kBackup.key] = "off";
  EXPECT_FALSE(model::backup_policy(job, group).wanted);
  (*group.mutable_meta())[job_settings::kBackup.key] = "on";
  EXPECT_TRUE(model::backup_policy(job, group).wanted);

  (*task.mutable_meta())[job_settings::kBackupDump.key] = "pg_dump";
  EXPECT_TRUE(refusal().contains("needs a command in both"));
  (*task.mutable_meta())[job_settings::kBackupLoad.key] = "psql";
  EXPECT_EQ(model::backup_policy(job, group).task, "db");
  job.set_type("batch");
  EXPECT_TRUE(refusal().contains("only a service"));
}

}  // namespace
}  // namespace steppe::server
