#include "agent/server/snapshots/backup_state.h"

#include <algorithm>

#include "agent/schema/backups.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

WallTime BackupState::stale_at() const { return std::max(configured_at, last_success) + 2 * interval; }

std::optional<BackupState> backup_state(const state::Snapshot& snapshot) {
  schema::SnapshotScheduleStatus status;
  if (!tables::kBackupStatus.read(snapshot, kBackupRow, status)) return std::nullopt;

  const std::string key_id = tables::kClusterRecord.find_or_new(snapshot, "cluster").row.recovery_key();
  return BackupState{.target = status.target(),
                     .error = status.error(),
                     .interval = Duration(status.interval()),
                     .configured_at = {status.configured_at()},
                     .last_success = {status.last_success()},
                     .failing_since = {status.failing_since()},
                     .owner_has_key = !key_id.empty() && status.printed_key_id() == key_id,
                     .on_server_disk = status.on_server_disk()};
}

}  // namespace steppe::server
