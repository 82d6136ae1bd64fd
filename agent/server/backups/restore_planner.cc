#include "agent/server/backups/restore_planner.h"

#include <algorithm>

#include "agent/server/backups/backup_rules.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Duration kStoppingBackupLook = std::chrono::milliseconds(100), kWaitingRestoreLook = std::chrono::seconds(5);

// A restore of a set's files restarts all its tasks, which would cut the load of a dump short.
bool waits_for_files(const state::Snapshot& snapshot, const schema::BackupRepository& repository) {
  return repository.restore().backup().dump() &&
         std::ranges::any_of(set_of(snapshot, repository).repositories, [](const schema::BackupRepository& other) {
           return other.restore().status() == kRestoreRunning && !other.restore().backup().dump();
         });
}

int64_t backups_configured_at(const state::Snapshot& snapshot) {
  return tables::kBackupSettings.find_or_new(snapshot, kBackupSettingsRow).row.configured_at();
}

}  // namespace

RestorePlanner::RestorePlanner(BackupContext& context, const BackupDuty& backups)
    : context_(context), backups_(backups) {
  context.core.data.add(*this, {tables::kBackupRepositories});
}

DataOperation::Done RestorePlanner::restore(schema::BackupRepository repository, std::stop_token stop) {
  STEPPE_CO_TRY(BackupTarget target, context_.stored_target());
  RepositoryWork work{context_, std::move(target), std::move(repository), std::move(stop)};
  const Result<> recorded = co_await work.restore();
  if (recorded.ok() || work.stop.stop_requested()) co_return endpoint::Outcome<>();

  context_.core.log.warn("the result of a restore was not stored",
                         {{"repository", work.repository.path()}, {"error", recorded.error()}});
  co_return recorded.error();
}

DataPlan RestorePlanner::plan(const state::Snapshot& snapshot, const std::string& path) {
  const std::optional<schema::BackupRepository> row = tables::kBackupRepositories.find(snapshot, path);
  if (!row || row->restore().status() != kRestoreRunning) return {};

  const MonoTime now = context_.core.loop.now();
  if (!backups_.activity(path).empty()) return {.look_at = now + kStoppingBackupLook};
  if (waits_for_files(snapshot, *row) || awaits_failover(snapshot, *row))
    return {.look_at = now + kWaitingRestoreLook, .awaits_another = true};

  auto goes_on = [path, id = row->restore().id(),
                  since = backups_configured_at(snapshot)](const state::Snapshot& later) {
    const schema::BackupRestore restore = tables::kBackupRepositories.find_or_new(later, path).row.restore();
    return restore.id() == id && restore.status() == kRestoreRunning && backups_configured_at(later) == since;
  };
  const std::string set = row->restore().beside().empty() ? set_of(snapshot, *row).key() : "";
  return {DataOperation{DataOperation::Kind::kRestore, set, std::bind_front(&RestorePlanner::restore, this, *row),
                        std::move(goes_on)}};
}

}  // namespace steppe::server
