#include "agent/volumes/sets/backup_unit.h"

#include <algorithm>

#include "agent/model/update_kind.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"

namespace steppe::volumes {
namespace {

// A project's backups may be in the repository of a service that it no longer has.
std::vector<schema::BackupRepository> repositories_of_set(const state::Snapshot& snapshot, const DataSet& set) {
  if (!set.is_whole_job) return set.repositories;
  return tables::kBackupRepositoriesByJob.list(snapshot, state::job_key(set.anchor.namespace_(), set.anchor.job_id()));
}

std::optional<schema::BackupRepository> newest_with(const std::vector<schema::BackupRepository>& rows,
                                                    const std::string& instance) {
  std::optional<schema::BackupRepository> newest;
  for (const schema::BackupRepository& row : rows) {
    if (latest_holds(row, instance) && (!newest || newest->latest().time() < row.latest().time())) newest = row;
  }
  return newest;
}

}  // namespace

std::vector<std::string> BackupUnit::instances() const {
  std::vector<std::string> names;
  if (homes.size() > 1) std::ranges::transform(homes, std::back_inserter(names), &schema::Home::name);
  return names;
}

schema::BackupRepository repository_of(const schema::Home& home) {
  schema::BackupRepository repository;
  repository.set_path(restic::home_repository(home.namespace_(), home.job_id(), home.name()));
  repository.set_namespace_(home.namespace_());
  repository.set_job_id(home.job_id());
  repository.set_task_group(home.task_group());
  repository.set_instance(home.name());
  return repository;
}

model::BackupPolicy backup_policy_of(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto view = snapshot.job(home.namespace_(), home.job_id());
  const schema::Job job = view ? view->decode() : schema::Job();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  return group == nullptr ? model::BackupPolicy() : model::backup_policy(job, *group);
}

bool wants_backups(const state::Snapshot& snapshot, const schema::Home& home) {
  return !std::ranges::all_of(data_at_stake(snapshot, home), is_unchanged) && backup_policy_of(snapshot, home).wanted;
}

std::vector<BackupUnit> backup_units(const state::Snapshot& snapshot, const DataSet& set) {
  std::vector<BackupUnit> units;
  std::vector<schema::Home> with_files;
  for (const schema::Home& home : set.homes) {
    if (!wants_backups(snapshot, home)) continue;
    if (backup_policy_of(snapshot, home).task.empty()) with_files.push_back(home);
    else units.push_back({{home}, home.name()});
  }

  if (!with_files.empty()) units.push_back({with_files, set.is_whole_job ? set.name : with_files.front().name()});
  return units;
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
