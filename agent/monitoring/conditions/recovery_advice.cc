#include "agent/monitoring/conditions/recovery_advice.h"

#include <format>

#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/standby.h"
#include "init/base/text.h"

namespace steppe::conditions {

std::optional<Advice> how_to_recover(const state::Snapshot& snapshot, const schema::Home& home) {
  std::optional<Advice> failover = how_to_fail_over(snapshot, volumes::home_key(home));
  const auto repository = server::latest_repository(snapshot, home);
  if (!repository || !repository->has_latest()) return failover;

  const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(home));
  for (const schema::BackupRepository& row : set.repositories) {
    if (row.restore().status() == server::kRestoreRunning && row.restore().beside().empty())
      return Advice("wait for the restore that runs on node " + as_prose(row.restore().node_name()));
  }

  const int64_t saved_at = repository->latest().time();
  std::string backup = "its backup of " + format_rfc3339({saved_at / std::nano::den * std::nano::den});
  // A restored state knows only of the backups before its snapshot. A restore takes the target's latest.
  if (server::backups_are_paused(snapshot)) backup += " (or a later one, if the target has it)";
  const std::string word = volumes::word_for(snapshot, home);
  const bool has_newer_copy = failover && set.standby.copied_at() > saved_at;
  const auto copy = has_newer_copy ? steps::NewerCopy::kGivenUp : steps::NewerCopy::kNone;
  Advice restore = "restore " + backup + " with " + steps::restore_backup({home.namespace_(), word}, home.name(), copy);
  if (has_newer_copy) restore += ", which gives up the newer copy and any data that the job still has";

  const bool is_doubtful = !repository->check_error().empty() || !repository->trial().error().empty();
  if (is_doubtful) restore += " (its last check has failed: see " + steps::show_backups() + ")";

  if (!failover) return restore;
  const bool is_better = saved_at > set.standby.copied_at() || volumes::restored_after_copy(set);
  return is_better && !is_doubtful ? restore + ", or " + *failover : *failover + ", or " + restore;
}

}  // namespace steppe::conditions
