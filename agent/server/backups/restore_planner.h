#pragma once

#include "agent/server/backups/backup_duty.h"

namespace steppe::server {

// Plans the running restore of each repository's row. What is handed in outlives it. Loop thread.
class RestorePlanner final : public DataPlanner {
 public:
  RestorePlanner(BackupContext& context, const BackupDuty& backups);

  DataPlan plan(const state::Snapshot& snapshot, const std::string& path) override;

 private:
  DataOperation::Done restore(schema::BackupRepository repository, std::stop_token stop);

  BackupContext& context_;
  const BackupDuty& backups_;
};

}  // namespace steppe::server
