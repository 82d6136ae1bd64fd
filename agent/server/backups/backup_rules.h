#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/volumes/sets/backup_payload.h"

// Says what is backed up, and when. Pure, and for any thread.
namespace steppe::server {

using volumes::kBackupSettingsRow;
inline constexpr const char *kRestoreRunning = "running", *kRestoreComplete = "complete", *kRestoreFailed = "failed";

// Returns what a first setup has unless it says otherwise.
schema::BackupSettings first_backup_settings();
// Fills in what a setup leaves out. The S3 settings are kept only for the same target.
void keep_backup_settings(const schema::BackupSettings& before, schema::BackupSettings& settings);
bool keeps_fewer_backups(const schema::BackupSettings& before, const schema::BackupSettings& settings);
// Fills in what is 0 and may not be, and checks the rest.
Result<> complete_backup_settings(schema::BackupSettings& settings);
// Tells whether the cluster may neither write to the target nor prune it.
bool backups_are_paused(const state::Snapshot& snapshot);
// Tells whether the cluster is paused, was not restored with this target, and has not written to it since its setup.
bool target_may_be_foreign(const state::Snapshot& snapshot);

using volumes::backup_policy_of;
using volumes::latest_repository;
using volumes::repository_of;
using volumes::wants_backups;

// Returns the repositories that get the backups of these homes, by their paths.
std::map<std::string, schema::BackupRepository> repositories_for(const state::Snapshot& snapshot,
                                                                 const std::vector<schema::Home>& homes);
// Returns those of all homes, and the cluster's own.
std::map<std::string, schema::BackupRepository> wanted_repositories(const state::Snapshot& snapshot);
// Tells whether the row describes the backups of a deleted namespace.
bool is_of_former_namespace(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
// Returns the repository's home. Without a row, it has the instance's name and no copies.
schema::Home home_of(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
volumes::DataSet set_of(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
// Returns the rows of a job or volume (volumes::homes_named()), with those of other jobs that have its data.
std::vector<schema::BackupRepository> repositories_named(const state::Snapshot& snapshot, std::string_view space,
                                                         std::string_view word);
// Tells whether the row's running restore has handed its files to a failover, which has yet to end.
bool awaits_failover(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
// Tells whether its last restore has failed lately, and the owner has not dismissed that.
bool has_failed_restore(const schema::BackupRepository& repository, WallTime now);
// Returns when a failure of that restore is no longer reported.
WallTime restore_forgotten_at(const schema::BackupRestore& restore);
// Returns the payload that has the repository's instance. Its backups may go to another repository.
std::optional<volumes::BackupPayload> payload_of(const state::Snapshot& snapshot,
                                                 const schema::BackupRepository& repository);
// Returns the id of the instance's allocation that runs at its home, or "".
std::string alloc_at_home(const state::Snapshot& snapshot, const schema::Home& home);

// Says why no backup may be made now, or returns "".
std::string why_no_backup(const state::Snapshot& snapshot, const schema::BackupRepository& repository);

// Tells whether the latest backup is of other instances than its payload has now, or of a copy that the owner has rejected
// for another by `job home keep`.
bool has_outdated_backup(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
// Tells whether an instance without a backup, placed since the setup, has yet to become healthy. It may be creating its
// files, and a database does not start on half of them.
bool is_initialising(const state::Snapshot& snapshot, const schema::BackupSettings& settings,
                     const schema::BackupRepository& repository);
// Sets the fields of an answer that follow from the state.
void describe_repository(const state::Snapshot& snapshot, schema::BackupRepository& repository);

// Returns when the next backup is due, which may be in the past. A failed one is tried again after five minutes.
WallTime backup_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                       WallTime now);
// Tells whether a failing repository has not been pruned since the last setup, by which the owner frees a full target.
bool pruning_is_requested(const schema::BackupSettings& settings, const schema::BackupRepository& repository);
WallTime check_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository, WallTime now);
bool check_is_due(const schema::BackupSettings& settings, const schema::BackupRepository& repository, WallTime now);
// Returns when the next scheduled trial restore is due, if there is one. A failed one is repeated after an hour.
std::optional<WallTime> trial_due_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                                     WallTime now);
// Returns the node that has the repository's data and can make a trial restore, or "".
std::string trial_node(const state::Snapshot& snapshot, const schema::BackupRepository& repository);
// Returns when two backups in a row will have been missed.
WallTime backup_stale_at(const schema::BackupSettings& settings, const schema::BackupRepository& repository);

// Returns the arguments with which restic checks this turn's part of the data. After a failure it checks all of it,
// since another part would pass and clear the error.
std::vector<std::string> check_arguments(const schema::BackupRepository& repository, int64_t turn);
// Returns the arguments with which restic removes the backups that are no longer kept. Their data stays.
std::vector<std::string> forget_arguments(const schema::BackupSettings& settings);

}  // namespace steppe::server
