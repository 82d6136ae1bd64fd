#pragma once

#include <map>

#include "agent/server/repositories/repository_work.h"

namespace steppe::server {

// The leader's duty "backups": it keeps a row for each repository, and starts the work that is due on each. All times are
// in the rows, so an election neither repeats nor skips a backup. Loop thread.
class BackupDuty {
 public:
  explicit BackupDuty(BackupContext& context) : context_(context), core_(context.core) {}

  io::Task<void> run(std::stop_token stop);
  // Adds a row for the cluster and for each home that lacks one, and erases those that have neither data nor backups.
  io::Task<endpoint::Outcome<>> update_rows();
  // Returns what is being done to the repository, for people, or "".
  std::string activity(const std::string& path) const;

 private:
  enum class Kind : uint8_t { kSave, kCheck, kRestore };
  struct Worker {
    Kind kind = Kind::kSave;
    int64_t configured_at = 0;
    std::string restore_id;
    std::stop_source stop = {};
  };

  io::Task<endpoint::Outcome<>> pass(DutyPass& pass);
  void stop_outdated(const state::Snapshot& snapshot);
  std::optional<Kind> work_due(const schema::BackupSettings& settings, const schema::BackupRepository& repository,
                               DutyPass& pass) const;
  bool has_room_for(Kind kind) const;
  io::Task<void> work(BackupTarget target, schema::BackupRepository repository, std::stop_token term);

  BackupContext& context_;
  Core& core_;
  std::map<std::string, Worker> workers_;  // by the repository's path
  std::array<uint64_t, 4> rows_updated_at_{};  // the indexes of the tables from which update_rows() derives
};

}  // namespace steppe::server
