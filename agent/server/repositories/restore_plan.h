#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/repositories/backup_context.h"

// Decides what `backup restore` does, before anything changes.
namespace steppe::server {

// kExists if the row's restore would replace what the instance has written, or a standby copy that is newer than the
// backup. Pure.
Result<> check_nothing_is_replaced(const state::Snapshot& snapshot, const schema::BackupRepository& repository);

// Reads the repository's backups that the caller may know of, newest first. Loop thread.
io::Task<Result<std::vector<schema::Backup>>> visible_backups(BackupContext& context, const BackupTarget& target,
                                                              const schema::BackupRepository& repository,
                                                              const endpoint::Call& call);

// Chooses the backup and the node, and returns the restore for the repository's row. 403 unless the caller may write all
// that it replaces. Loop thread.
io::Task<endpoint::Outcome<schema::BackupRestore>> plan_restore(BackupContext& context, const BackupTarget& target,
                                                                schema::BackupRepository repository,
                                                                const schema::BackupRestoreRequest& request,
                                                                const endpoint::Call& call);

}  // namespace steppe::server
