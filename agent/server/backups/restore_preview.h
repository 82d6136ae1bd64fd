#pragma once

#include <vector>

#include "agent/schema/backup_repositories.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

namespace steppe::server {

// Sets the reply's Plan, Losses and PlanID for what plan_restores() has returned. The id changes with the backups, the
// nodes and the kinds of loss, but not with the time. Pure.
void preview_restores(const state::Snapshot& snapshot, const std::vector<schema::BackupRepository>& rows, WallTime now,
                      schema::BackupStatusReply& reply);

}  // namespace steppe::server
