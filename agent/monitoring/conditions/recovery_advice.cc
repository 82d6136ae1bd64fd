#include "agent/monitoring/conditions/recovery_advice.h"

#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/server/repositories/backup_rules.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"

namespace steppe::conditions {

std::optional<Advice> how_to_recover(const state::Snapshot& snapshot, const schema::Home& home) {
  std::optional<Advice> failover = how_to_fail_over(snapshot, volumes::home_key(home));
  const auto repository = tables::kBackupRepositories.find(snapshot, server::repository_of(home).path());
  if (!repository || !repository->has_latest()) return failover;

  const Advice restore =
      "restore its latest backup with " + steps::restore_backup({home.namespace_(), home.job_id()}, home.name());
  return failover ? *failover + ", or " + restore : restore;
}

}  // namespace steppe::conditions
