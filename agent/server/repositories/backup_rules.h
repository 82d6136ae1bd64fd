#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/model/backup/backup_policy.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

// Says what is backed up, and when. Pure, and for any thread.
namespace steppe::server {

// The one row of tables::kBackupSettings, and of kBackupWriter.
inline constexpr std::string_view kBackupSettingsRow = "backups";
inline constexpr const char *kRestoreRunning = "running", *kRestoreComplete = "complete", *kRestoreFailed = "failed";

// Fills in what a repeated setup leaves out. The S3 settings are kept only for the same target.
void keep_backup_settings(const schema::BackupSettings& before, schema::BackupSettings& settings);
bool keeps_fewer_backups(const schema::BackupSettings& before, const schema::BackupSettings& settings);
// Fills in the default intervals and retention, and checks the rest.
Result<> complete_backup_settings(schema::BackupSettings& settings);
// Tells whether the cluster may neither write to the target nor prune it.
bool backups_are_paused(const state::Snapshot& snapshot);

// Returns the fields that name the home's repository.
schema::BackupRepository repository_of(const schema::Home& home);
// Returns the cluster's own repository, and that of each home which wants backups, by their paths.
std::map<std::string, schema::BackupRepository> wanted_repositories(const state::Snapshot& snapshot);
// Tells whether the row describes the backups of a deleted namespace.
bool is_of_former_namespace(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
// Returns the repository's home. Without a row, it has the instance's name and no copies.
schema::Home home_of(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
model::BackupPolicy backup_policy_of(const state::Snapshot& snapshot, const schema::Home& home);
// Tells whether a job has the instance and wants backups, and it has a volume, or a host path that it has changed.
bool wants_backups(const state::Snapshot& snapshot, const schema::Home& home);
// Returns the id of the instance's allocation that runs at its home, or "".
std::string alloc_at_home(const state::Snapshot& snapshot, const schema::Home& home);
// Tells whether the instance has lost its data, or the node that has them is not up.
bool lacks_its_data(const state::Snapshot& snapshot, const schema::Home& home);

// Says why no backup may be made now, or returns "".
std::string why_no_backup(const state::Snapshot& snapshot, const schema::BackupRepository& repository);

// Tells whether the latest backup is of a copy that the owner has rejected for another, by `job home keep`.
bool is_of_rejected_copy(const state::Snapshot& snapshot, const schema::BackupRepository& repository);

// Returns when the next backup is due, which may be in the past. A failed one is tried again after five minutes.
WallTime backup_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                       WallTime now);
// Tells whether a failing repository has not been pruned since the last setup, by which the owner frees a full target.
bool pruning_is_requested(const schema::BackupSettings& settings, const schema::BackupRepository& repository);
WallTime check_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository, WallTime now);
bool check_is_due(const schema::BackupSettings& settings, const schema::BackupRepository& repository, WallTime now);
// Returns when two backups in a row will have been missed.
WallTime backup_stale_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository);

// Returns the arguments with which restic checks this turn's part of the data. After a failure it checks all of it,
// since another part would pass and clear the error.
std::vector<std::string> check_arguments(const schema::BackupRepository& repository, int64_t turn);
// Returns the arguments with which restic removes the backups that are no longer kept. Their data stays.
std::vector<std::string> forget_arguments(const schema::BackupSettings& settings);

}  // namespace steppe::server
