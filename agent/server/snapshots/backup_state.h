#pragma once

#include <optional>
#include <string>

#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::server {

// The one row of the schedule, and of its status.
inline constexpr std::string_view kBackupRow = "snapshots";

// How scheduled snapshots are doing. A time that is 0 has not happened.
struct BackupState {
  std::string target, error;
  Duration interval{};
  WallTime configured_at, last_success, failing_since;
  bool owner_has_key = false;  // the cluster's present recovery key
  bool on_server_disk = false;

  // When two snapshots in a row have been missed.
  WallTime stale_at() const;
};

// Nothing without a schedule. Any thread.
std::optional<BackupState> backup_state(const state::Snapshot& snapshot);

}  // namespace steppe::server
