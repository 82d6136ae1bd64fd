#include "agent/volumes/sets/backup_payload.h"

#include <algorithm>

#include "agent/model/update_kind.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/shared_job.h"

namespace steppe::volumes {
namespace {

// A project's backups may be in the repository of a service that it no longer has.
std::vector<schema::BackupRepository> repositories_of_set(const state::Snapshot& snapshot, const DataSet& set) {
  std::vector<schema::BackupRepository> rows = set.repositories;
  for (const std::string& job : set.whole_jobs) {
    std::ranges::move(tables::kBackupRepositoriesByJob.list(snapshot, state::job_key(set.instance.namespace_(), job)),
                      std::back_inserter(rows));
  }
  return rows;
}

bool has_changes(const state::Snapshot& snapshot, const schema::Home& home) {
  return !std::ranges::all_of(data_to_save(snapshot, home), is_unchanged);
}

bool is_on_edge(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto node = find_node(snapshot, home.copies(0).node_id());
  return node && state::is_edge(*node);
}

std::optional<bool> edge_choice(const state::Snapshot& snapshot) {
  const auto settings = tables::kBackupSettings.find(snapshot, kBackupSettingsRow);
  return settings && settings->has_edge() ? std::optional(settings->edge()) : std::nullopt;
}

std::optional<schema::BackupRepository> newest_with(const std::vector<schema::BackupRepository>& rows,
                                                    const std::string& instance) {
  std::optional<schema::BackupRepository> newest;
  for (const schema::BackupRepository& row : rows) {
    const auto rank = [](const schema::Backup& backup) { return std::pair(!backup.dump(), backup.time()); };
    if (latest_holds(row, instance) && (!newest || rank(newest->latest()) < rank(row.latest()))) newest = row;
  }
  return newest;
}

}  // namespace

std::vector<std::string> BackupPayload::instances() const {
  std::vector<std::string> names;
  if (homes.size() > 1) std::ranges::transform(homes, std::back_inserter(names), &schema::Home::name);
  return names;
}

schema::BackupRepository BackupPayload::repository() const {
  schema::BackupRepository row = repository_of(homes.front());
  if (beside_dumps) row.set_path(restic::repository_beside_dumps(row.path()));
  row.set_beside_dumps(beside_dumps);
  return row;
}

schema::BackupRepository repository_of(const schema::Home& home) {
  schema::BackupRepository repository;
  repository.set_path(home.job_id().empty() ? restic::volume_repository(home.namespace_(), home.name())
                                            : restic::home_repository(home.namespace_(), home.job_id(), home.name()));
  repository.set_namespace_(home.namespace_());
  repository.set_job_id(owner_of(home));
  repository.set_task_group(home.task_group());
  repository.set_instance(home.name());
  return repository;
}

model::BackupPolicy backup_policy_of(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto shared = shared_job(snapshot, home.namespace_(), home.job_id());
  const schema::Job& job = *shared;
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  return group == nullptr ? model::BackupPolicy() : model::backup_policy(job, *group);
}

// An edge node's link may be metered. Until the owner has chosen, it carries only the backups of services.
bool wants_backups(const state::Snapshot& snapshot, const schema::Home& home) {
  if (!has_changes(snapshot, home)) return false;
  if (const std::optional<bool> word = owners_word(snapshot, home).backups) return *word;
  return !is_on_edge(snapshot, home) || edge_choice(snapshot).value_or(!home.job_id().empty());
}

bool awaits_edge_choice(const state::Snapshot& snapshot, const schema::Home& home) {
  return !home.copies().empty() && is_on_edge(snapshot, home) && !edge_choice(snapshot) &&
         has_changes(snapshot, home) && !owners_word(snapshot, home).backups;
}

std::vector<BackupPayload> backup_payloads(const state::Snapshot& snapshot, const DataSet& set) {
  std::vector<BackupPayload> payloads;
  std::vector<schema::Home> homes;
  for (const schema::Home& home : set.homes) {
    if (!wants_backups(snapshot, home)) continue;
    if (backup_policy_of(snapshot, home).task.empty()) homes.push_back(home);
    else payloads.push_back({.homes = {home}, .name = home.name(), .is_dump = true});
  }

  const bool beside_dumps = homes.empty();
  for (const BackupPayload& dump : payloads) homes.push_back(dump.homes.front());
  if (homes.empty()) return payloads;

  const schema::Home& first = homes.front();
  std::string name = first.job_id().empty() || set.whole_jobs.contains(first.job_id()) ? owner_of(first) : first.name();
  payloads.push_back({.homes = std::move(homes), .name = std::move(name), .beside_dumps = beside_dumps});
  return payloads;
}

bool latest_holds(const schema::BackupRepository& repository, const std::string& instance) {
  return repository.has_latest() &&
         (repository.instance() == instance || std::ranges::contains(repository.latest().instances(), instance));
}

std::optional<schema::BackupRepository> latest_repository(const state::Snapshot& snapshot, const schema::Home& home) {
  return newest_with(repositories_of_set(snapshot, data_set(snapshot, home_key(home))), home.name());
}

std::optional<WallTime> backed_up_at(const state::Snapshot& snapshot, const DataSet& set) {
  const std::vector<schema::BackupRepository> rows = repositories_of_set(snapshot, set);
  std::optional<WallTime> oldest;
  for (const schema::Home& home : set.homes) {
    if (rows.empty() || !wants_backups(snapshot, home)) continue;
    const auto row = newest_with(rows, home.name());
    if (!row || row->latest().partial() || !row->check_error().empty() || !row->trial().error().empty())
      return std::nullopt;

    const WallTime saved{row->latest().time()};
    oldest = std::min(saved, oldest.value_or(saved));
  }
  return oldest;
}

}  // namespace steppe::volumes
