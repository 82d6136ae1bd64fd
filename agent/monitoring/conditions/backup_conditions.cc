#include "agent/monitoring/conditions/backup_conditions.h"

#include <algorithm>
#include <format>

#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/node.pb.h"
#include "agent/server/backups/backup_state.h"
#include "agent/server/repositories/backup_rules.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/version.h"
#include "agent/volumes/standby.h"
#include "agent/volumes/together_homes.h"

namespace steppe::conditions {
namespace {

constexpr Duration kRecentCopy = std::chrono::hours(1);

void examine_repository(const schema::BackupRepository& row, const std::string& what, Findings& out) {
  if (row.error().empty() && row.check_error().empty()) return;
  const std::string cause =
      row.error().empty()
          ? std::format("the check of the backups of {} has failed: {}", what, one_line(row.check_error(), 400))
          : std::format("the backup of {} has failed: {}", what, one_line(row.error(), 400));
  Advice advice = "correct that, and try again with " + steps::run_backups();
  if (!row.check_error().empty())
    advice += ". A damaged repository also spoils new backups: " + steps::show_backups() + " says how to repair it";
  out.add(kBackupFailing, row.instance(), {cause, advice});
}

// Returns when the standby copy is no longer recent. That is in the past without one.
WallTime copy_stale_at(const state::Snapshot& snapshot, const schema::Job& job, const schema::Home& home) {
  const auto standby = tables::kStandbys.find(snapshot, volumes::standby_key(snapshot, volumes::home_key(home)));
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (!standby || standby->node_id().empty() || group == nullptr) return {};
  return WallTime{standby->copied_at()} + std::max(kRecentCopy, 2 * model::standby_policy(job, *group).interval);
}

}  // namespace

void examine_job_backups(const state::Snapshot& snapshot, const schema::Job& job, WallTime now, Findings& out) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    // Other conditions tell of data that is lost or out of reach.
    if (!server::wants_backups(snapshot, home) || server::lacks_its_data(snapshot, home)) continue;
    const auto settings = tables::kBackupSettings.find(snapshot, server::kBackupSettingsRow);
    const auto row = tables::kBackupRepositories.find(snapshot, server::repository_of(home).path());
    if (settings && row) examine_repository(*row, "instance " + home.name(), out);

    std::vector<schema::HomeData> data = volumes::data_at_stake(snapshot, home);
    std::erase_if(data, volumes::is_unchanged);
    WallTime safe_until = copy_stale_at(snapshot, job, home);
    if (settings && row && row->has_latest())
      safe_until = std::max(safe_until, server::backup_stale_at(*settings, *row));
    if (job.stop() || out.before(now, safe_until)) continue;

    out.add(kDataUnprotected, home.name(),
            {std::format("instance {} has its {} only on node {}, without a recent standby copy or backup", home.name(),
                         volumes::describe_data(data), home.copies(0).node_name()),
             settings ? "see why with " + steps::show_backups()
                      : "set up backups with " + steps::set_up_backups() +
                            ", or set the meta key steppe_backup to \"off\" if the data may be lost"});
  }
}

void examine_restic(const state::Snapshot& snapshot, const schema::Node& node, Findings& out) {
  const auto too_old = node.attributes().find(restic::kTooOldAttribute);
  if (too_old == node.attributes().end() || !snapshot.item(tables::kBackupSettings, server::kBackupSettingsRow)) return;
  out.add(kResticTooOld, "",
          {"its " + one_line(too_old->second, 200), "install a newer restic, which the node finds within a minute"});
}

void examine_cluster_backups(const state::Snapshot& snapshot, size_t servers, Findings& out) {
  if (!snapshot.item(tables::kBackupSettings, server::kBackupSettingsRow)) {
    if (servers != 1 || snapshot.job_count() == 0 || server::backup_state(snapshot)) return;
    out.add(kDataUnprotected, "",
            {"the cluster has one server and no backup: its jobs, secrets and pushed images would be lost with that "
             "server, and no standby copy could take over",
             "set up backups to another host or to S3 with " + steps::set_up_backups()});
  } else if (server::backups_are_paused(snapshot)) {
    out.add(kBackupsPaused, "",
            {"no backups are made: they were paused, or the cluster was restored",
             "unless another cluster writes to the same target, restore the data that is missing, and run " +
                 steps::resume_backups()});
  } else if (const auto row = tables::kBackupRepositories.find(snapshot, restic::kClusterRepository)) {
    examine_repository(*row, "the cluster's state", out);
  }
}

}  // namespace steppe::conditions
