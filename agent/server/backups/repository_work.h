#pragma once

#include "agent/server/backups/backup_context.h"

namespace steppe::server {

inline constexpr Duration kTargetStepLimit = std::chrono::minutes(1);

// The leader's work on one repository, of which only one runs at a time. Loop thread.
struct RepositoryWork {
  using Done = io::Task<Result<>>;

  BackupContext& context;
  BackupTarget target;
  schema::BackupRepository repository;  // as it was when the work began
  std::stop_token stop;

  // These record their result in the row, and fail only if they cannot, or are stopped.
  // Makes a backup.
  Done save();
  // Removes what is no longer kept, and checks the structure and a sample of the data.
  Done prune_and_check();
  // Goes on with the row's running restore.
  Done restore();
  // Restores the latest backup, or its next part, into scratch space.
  Done verify();

  // Has the node save a sample and restore it, in a repository that has no row and is emptied afterwards.
  Done try_sample(std::string node_id);

 private:
  io::Task<Result<std::string>> run_as_owner(std::vector<std::string> arguments, std::string directory = {});
  Done prepare_to_write();
  Done save_state(const schema::Backup& backup);
  enum class NodeRun : uint8_t { kNew, kOfEarlierLeader };
  io::Task<Result<std::string>> save_home(schema::Backup& backup, NodeRun run);
  io::Task<Result<schema::Backup>> save_and_read_back(WallTime time, NodeRun run);
  Done mark_superseded(const schema::Backup& saved);

  io::Task<Result<schema::BackupTrial>> run_trial();
  io::Task<Result<schema::BackupTrialPart>> try_on(std::string node_id, schema::Backup backup);
  Done remove_samples();

  Done run_restore();
  Done order_restore(schema::BackupOrder::Action action, schema::BackupOrder order = {});
  Done await_running_task();
  Done load_dump();
  Done fetch_files();
  Result<> result_of_failover();
  Done change_restore(BackupContext::Edit edit);
};

// Makes the order run a dump or load command.
void set_task_command(schema::BackupOrder& order, std::string alloc_id, std::string task, const std::string& script);

}  // namespace steppe::server
