#pragma once

#include <map>
#include <set>

#include "agent/server/backups/repository_work.h"
#include "agent/server/backups/secret_change.h"
#include "agent/server/core/due_keys.h"

namespace steppe::server {

// The leader's duty "backups": it keeps a row for each repository, and starts the backups, checks and trials that are due.
// These change no volume. All times are in the rows, so an election neither repeats nor skips a backup. Loop thread.
class BackupDuty {
 public:
  explicit BackupDuty(BackupContext& context);

  io::Task<void> run(std::stop_token stop);
  // Adds a row for the cluster and for each home that lacks one, and erases those that have neither data nor backups.
  io::Task<endpoint::Outcome<>> update_all_rows();
  io::Task<endpoint::Outcome<>> update_rows_of(std::string_view space, std::string_view job_id);
  // Returns what is being done to the repository, for people, or "".
  std::string activity(const std::string& path) const;
  const SecretChange& secret_change() const { return secret_change_; }

 private:
  enum class Kind : uint8_t { kSave, kCheck, kTrial, kKeys };
  struct Worker {
    Kind kind = Kind::kSave;
    int64_t configured_at = 0;
    std::stop_source stop = {};
  };

  io::Task<endpoint::Outcome<>> pass(DutyPass& pass);
  void stop_outdated(const state::Snapshot& snapshot);
  io::Task<endpoint::Outcome<>> update_rows(std::set<state::JobName> jobs);
  io::Task<endpoint::Outcome<>> try_update_rows(const std::set<state::JobName>& jobs);
  io::Task<void> find_changed_jobs(DutyPass& pass);
  // Returns nothing for a repository that has gone or has a worker.
  std::optional<schema::BackupRepository> idle_repository(const std::string& path);
  std::optional<Kind> work_due(const schema::BackupSettings& settings,
                               const schema::BackupRepository& repository) const;
  void look_at(const schema::BackupSettings& settings, const std::string& path);
  void start_waiting(const BackupTarget& target, Kind kind, DutyPass& pass);
  bool has_room_for(Kind kind) const;
  io::Task<void> work(BackupTarget target, schema::BackupRepository repository, std::stop_token term);
  void end_work(const std::string& path);

  BackupContext& context_;
  Core& core_;
  SecretChange secret_change_;
  std::map<std::string, Worker> workers_;  // by the repository's path
  DueKeys looks_;  // likewise
  // Paths whose work was due at their last look, by their last attempt: the one that has waited longest is first.
  std::map<Kind, std::set<std::pair<int64_t, std::string>>> waiting_;
  int64_t newest_row_ = 0;  // when it was created
};

}  // namespace steppe::server
