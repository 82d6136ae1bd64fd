#pragma once

#include "agent/server/backups/backup_context.h"

// Applies the retention, which spares the backups of a deleted namespace, and those around the shrinking of a volume.
// Loop thread.
namespace steppe::server {

// Removes the repository's expired backups, and their data. Sets its `spared_ids`.
io::Task<Result<>> prune_repository(BackupContext& context, const BackupTarget& target,
                                    schema::BackupRepository& repository, std::stop_token stop);

// Says how many backups these settings would remove at most, or returns "". It changes nothing.
io::Task<std::string> describe_removal(BackupContext& context, const BackupTarget& target, std::stop_token stop);

}  // namespace steppe::server
