#pragma once

#include "agent/endpoint/harms.h"
#include "agent/server/backups/backup_context.h"

// Applies the retention, which spares the backups of a deleted namespace, and those around the shrinking of a volume.
// Loop thread.
namespace steppe::server {

// Removes the repository's expired backups, and their data. Sets its `spared_ids`.
io::Task<Result<>> prune_repository(BackupContext& context, const BackupTarget& target,
                                    schema::BackupRepository& repository, std::stop_token stop);

// Returns a harm for each repository from which these settings may remove backups. It changes nothing.
io::Task<schema::Harms> retention_harms(BackupContext& context, const BackupTarget& target, std::stop_token stop);

}  // namespace steppe::server
