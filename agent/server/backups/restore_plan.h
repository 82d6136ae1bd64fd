#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/backups/backup_context.h"

// Decides what `backup restore` does, before anything changes.
namespace steppe::server {

// Tells whether a node that is up has files of the instance, which a restore would replace.
bool has_live_data(const state::Snapshot& snapshot, const schema::Home& home);

// kExists if a restore of the backup would replace what the instance has written, or a standby copy that is newer than the
// backup. Pure.
Result<> check_nothing_is_replaced(const state::Snapshot& snapshot, const schema::Home& home,
                                   const schema::Backup& backup);

// Reads the repository's backups that the caller may know of, newest first. Loop thread.
io::Task<Result<std::vector<schema::Backup>>> visible_backups(BackupContext& context, const BackupTarget& target,
                                                              const schema::BackupRepository& repository,
                                                              const endpoint::Call& call);

// Chooses the backups and the nodes, and returns the rows with their restores. `rows` are those of the request's job that
// the caller may use. 403 unless the caller may write all that is replaced, and read all that goes elsewhere. Loop thread.
io::Task<endpoint::Outcome<std::vector<schema::BackupRepository>>> plan_restores(
    BackupContext& context, const BackupTarget& target, const schema::BackupRestoreRequest& request,
    const endpoint::Call& call, std::vector<schema::BackupRepository> rows);

}  // namespace steppe::server
