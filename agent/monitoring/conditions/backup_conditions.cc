#include "agent/monitoring/conditions/backup_conditions.h"

#include <algorithm>
#include <format>

#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/node.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/snapshots/backup_state.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/check_error.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/version.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr Duration kRecentCopy = std::chrono::hours(1);

std::string last_restore_of(const schema::BackupRepository& row) {
  if (row.restored_at() == 0) return "none has been restored yet";
  return "one was last restored at " + format_rfc3339({row.restored_at() / std::nano::den * std::nano::den});
}

// Returns "" if nothing is wrong.
std::string fault_of_repository(const schema::BackupRepository& row, const std::string& what) {
  if (!row.error().empty()) return std::format("the backup of {} has failed: {}", what, one_line(row.error(), 400));
  if (!row.check_error().empty())
    return std::format("the check of the backups of {} has failed: {}", what, one_line(row.check_error(), 400));
  if (!row.latest().left_out().empty())
    return std::format("the latest backup of {} lacks {}", what, one_line(row.latest().left_out(0), 400));
  return {};
}

void examine_repository(const schema::BackupRepository& row, const std::string& what, Findings& out) {
  const std::string cause = fault_of_repository(row, what);
  if (cause.empty() && !row.trial().error().empty()) {
    out.add(kBackupFailing, row.instance(),
            {std::format("a backup of {} did not restore in a trial, and {}: {}", what, last_restore_of(row),
                         one_line(row.trial().error(), 400)),
             "correct that, and try again with " + steps::verify_backups()});
  }
  if (cause.empty()) return;

  Advice advice = "correct that, and try again with " + steps::run_backups();
  if (restic::may_be_damage(row.check_error()))
    advice += ". A damaged repository also spoils new backups: " + steps::show_backups() + " says how to repair it";
  out.add(kBackupFailing, row.instance(), {cause, advice});
}

void examine_restores(const volumes::DataSet& set, WallTime now, Findings& out) {
  for (const schema::BackupRepository& row : set.repositories) {
    if (!server::has_failed_restore(row, now)) continue;
    const schema::BackupRestore& restore = row.restore();
    out.before(now, server::restore_forgotten_at(restore));

    const steps::Named job{row.namespace_(), row.job_id()};
    const Advice again = restore.beside().empty() && restore.backup().time() == row.latest().time()
                             ? "try again with " + steps::restore_backup(job, row.instance())
                             : "restore again from the backups in " + steps::show_backups();
    out.add(kRestoreFailed, row.instance(),
            {std::format("the restore of {} has failed: {}", row.instance(), one_line(restore.error(), 400)),
             "correct that and " + again + ". Or go on with the data that it has: " + steps::dismiss_restore(job)});
  }
}

// Returns when the standby copy is no longer recent. That is in the past without one.
WallTime copy_stale_at(const state::Snapshot& snapshot, const volumes::DataSet& set) {
  if (set.standby.node_id().empty() || !set.standby.moment().left_out().empty() ||
      !state::check_floor(snapshot, set.standby.node_id()).ok())
    return {};
  return WallTime{set.standby.copied_at()} + std::max(kRecentCopy, 2 * volumes::copy_interval(set));
}

Advice how_to_protect(const state::Snapshot& snapshot, const volumes::DataSet& set, bool has_backups) {
  if (const Result<> current = state::check_floor(snapshot, set.node_id()); !current.ok())
    return as_prose(current.error().message());
  if (has_backups) return "see why in " + steps::show_backups();
  return "set up backups with " + steps::set_up_backups() +
         ", or set the meta key steppe_backup to \"off\" if the data may be lost";
}

bool is_in_use(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto runs = [](const volumes::GroupOfJob& user) { return !user.job.stop(); };
  return std::ranges::any_of(volumes::groups_using(snapshot, home), runs);
}

std::string changed_data_of(const state::Snapshot& snapshot, const volumes::BackupPayload& payload) {
  std::vector<schema::HomeData> all;
  for (const schema::Home& home : payload.homes) {
    for (const schema::HomeData& data : volumes::data_to_save(snapshot, home)) {
      if (!volumes::is_unchanged(data) && std::ranges::none_of(all, std::bind_front(volumes::is_same_data, data)))
        all.push_back(data);
    }
  }
  return volumes::describe_data(all);
}

}  // namespace

void examine_data_backups(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  for (const volumes::DataSet& set :
       volumes::data_sets(snapshot, volumes::homes_of_job(snapshot, out.subject.space, out.subject.id))) {
    examine_restores(set, now, out);

    // Other conditions tell of data that is lost or out of reach.
    if (set.lacks_its_data()) continue;
    const auto settings = tables::kBackupSettings.find(snapshot, server::kBackupSettingsRow);

    for (const volumes::BackupPayload& payload : volumes::backup_payloads(snapshot, set)) {
      const schema::Home& home = payload.homes.front();
      const std::string what = (payload.name == home.name() ? "instance "
                                : home.job_id().empty()     ? ""
                                                            : "job ") +
                               payload.name;
      const auto row = tables::kBackupRepositories.find(snapshot, payload.repository().path());
      if (settings && row) examine_repository(*row, what, out);
      if (payload.is_dump || std::ranges::none_of(payload.homes, std::bind_front(is_in_use, std::cref(snapshot))))
        continue;

      WallTime safe_until = copy_stale_at(snapshot, set);
      if (settings && row && row->has_latest())
        safe_until = std::max(safe_until, server::backup_stale_at(*settings, *row));
      if (out.before(now, safe_until)) continue;

      // A system job has a volume on each node, and one condition counts them.
      const std::string data = changed_data_of(snapshot, payload), &node = home.copies(0).node_name();
      const std::string cause =
          home.job_id().empty() ? std::format("the {} is", data) : std::format("{} has its {}", what, data);
      out.add(kDataUnprotected, home.job_id().empty() ? "" : home.name(),
              {std::format("{} only on node {}, without a recent standby copy or backup", cause, node),
               how_to_protect(snapshot, set, settings.has_value())});
    }
  }
}

void examine_restic(const state::Snapshot& snapshot, const schema::Node& node, Findings& out) {
  const auto too_old = node.attributes().find(restic::kTooOldAttribute);
  if (too_old == node.attributes().end() || !snapshot.item(tables::kBackupSettings, server::kBackupSettingsRow)) return;
  out.add(kResticTooOld, "",
          {"its " + one_line(too_old->second, 200), "install a newer restic, which the node finds within a minute"});
}

void examine_only_server(const state::Snapshot& snapshot, Findings& out) {
  const std::optional<server::BackupState> schedule = server::backup_state(snapshot);
  if (!schedule || schedule->on_server_disk) {
    out.add(kDataUnprotected, "",
            {std::format("the cluster has one server and no backup{}: its jobs, secrets and pushed images would be "
                         "lost with that server, and no standby copy could take over",
                         schedule ? " beyond its disk" : ""),
             "set up backups to another host or to S3 with " + steps::set_up_backups()});
  } else if (!schedule->owner_has_key) {
    out.add(
        kDataUnprotected, "",
        {"the cluster has one server, and only that has the recovery key, without which no snapshot can be restored",
         "store what " + steps::print_recovery_key() +
             " prints there outside the cluster; this ends with the next scheduled snapshot"});
  }
}

void examine_cluster_backups(const state::Snapshot& snapshot, size_t servers, Findings& out) {
  if (!snapshot.item(tables::kBackupSettings, server::kBackupSettingsRow)) {
    if (servers == 1 && snapshot.job_count() != 0) examine_only_server(snapshot, out);
  } else if (server::target_may_be_foreign(snapshot)) {
    out.add(kBackupsPaused, "",
            {"no backups are made: the target may have another cluster's",
             "to bring a lost cluster back, run " + steps::rebuild_from_backups() +
                 " on a blank host. To make this cluster's backups the latest there instead, run " +
                 steps::resume_backups()});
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
