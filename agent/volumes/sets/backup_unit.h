#pragma once

#include "agent/model/backup/backup_policy.h"
#include "agent/volumes/sets/data_set.h"

// Divides a data set into what one backup holds. Pure, and for any thread.
//
// The files of all its homes are one unit, in the repository of the first of them. A home with a dump command is a unit
// of its own, and one with backups off is in none. A repository keeps its backups when another home becomes the first.
namespace steppe::volumes {

struct BackupUnit {
  std::vector<schema::Home> homes;  // never empty
  std::string name;  // for people

  // As in Backup.instances, which is empty for a single home.
  std::vector<std::string> instances() const;
};

// Returns the fields that name the home's own repository.
schema::BackupRepository repository_of(const schema::Home& home);
model::BackupPolicy backup_policy_of(const state::Snapshot& snapshot, const schema::Home& home);
// Tells whether a job has the instance and wants backups, and it has a volume, or a host path that it has changed.
bool wants_backups(const state::Snapshot& snapshot, const schema::Home& home);

std::vector<BackupUnit> backup_units(const state::Snapshot& snapshot, const DataSet& set);

// Tells whether the row's latest backup was made for this instance.
bool latest_holds(const schema::BackupRepository& repository, const std::string& instance);
// Returns the row with the newest backup of the home's data.
std::optional<schema::BackupRepository> latest_repository(const state::Snapshot& snapshot, const schema::Home& home);
// Returns the time up to which backups have the data of all homes that want them. A partial backup does not count, nor
// does one whose check or trial restore has failed.
std::optional<WallTime> backed_up_at(const state::Snapshot& snapshot, const DataSet& set);

}  // namespace steppe::volumes
