#pragma once

#include "agent/model/backup/backup_policy.h"
#include "agent/volumes/sets/data_set.h"

// Divides a data set into what one backup holds. Pure, and for any thread.
//
// The files of all its homes are one payload, in the repository of the first of them. The dump of a home is a payload of its
// own, and a home with backups off is in none. A repository keeps its backups when another home becomes the first.
namespace steppe::volumes {

// The one row of tables::kBackupSettings, and of kBackupWriter.
inline constexpr std::string_view kBackupSettingsRow = "backups";

struct BackupPayload {
  std::vector<schema::Home> homes;  // never empty
  std::string name;  // for people
  bool is_dump = false;
  bool beside_dumps = false;  // All its homes have dumps in their own repositories.

  // Returns the fields that name its repository.
  schema::BackupRepository repository() const;
  // As in Backup.instances, which is empty for a single home.
  std::vector<std::string> instances() const;
};

// Returns the fields that name the home's own repository.
schema::BackupRepository repository_of(const schema::Home& home);
model::BackupPolicy backup_policy_of(const state::Snapshot& snapshot, const schema::Home& home);
// Tells whether it has a volume or a changed host path, and the owner has not turned its backups off.
bool wants_backups(const state::Snapshot& snapshot, const schema::Home& home);
// Tells whether it has such data on an edge node, and neither its job nor the settings say whether that is backed up.
bool awaits_edge_choice(const state::Snapshot& snapshot, const schema::Home& home);

std::vector<BackupPayload> backup_payloads(const state::Snapshot& snapshot, const DataSet& set);

// Tells whether the row's latest backup was made for this instance.
bool latest_holds(const schema::BackupRepository& repository, const std::string& instance);
// Returns the row with the newest backup of the home's files, or else with its newest dump.
std::optional<schema::BackupRepository> latest_repository(const state::Snapshot& snapshot, const schema::Home& home);
// Returns the time up to which backups have the data of all homes that want them. A partial backup does not count, nor
// does one whose check or trial restore has failed.
std::optional<WallTime> backed_up_at(const state::Snapshot& snapshot, const DataSet& set);

}  // namespace steppe::volumes
