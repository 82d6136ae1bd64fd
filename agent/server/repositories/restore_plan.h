#pragma once

#include "agent/server/repositories/backup_context.h"

// Decides what `backup restore` does, before anything changes.
namespace steppe::server {

// kExists if the row's restore would replace what the instance has written, or a standby copy that is newer than the
// backup. Pure.
Result<> check_nothing_is_replaced(const state::Snapshot& snapshot, const schema::BackupRepository& repository);

// Chooses the backup and the node, and returns the restore for the repository's row. Loop thread.
io::Task<Result<schema::BackupRestore>> plan_restore(BackupContext& context, const BackupTarget& target,
                                                     schema::BackupRepository repository,
                                                     const schema::BackupRestoreRequest& request, std::stop_token stop);

}  // namespace steppe::server
