#pragma once

#include "agent/server/migrations/migrations.h"

// Up to release 0.3.0, what nobody had chosen was off. Now it has its default.
namespace steppe::server::migrations {

// Turns `catch-up` and `kept-pulls` off where nobody has chosen: one reboots machines, and the other fills the servers'
// disks. The other settings protect, so their defaults apply.
Writes keep_unchosen_settings(const state::Snapshot& snapshot);

// Gives backups that were set up before trial restores existed the default interval of those.
Writes schedule_trial_restores(const state::Snapshot& snapshot);

}  // namespace steppe::server::migrations
