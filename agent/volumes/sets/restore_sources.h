#pragma once

#include "agent/volumes/sets/data_set.h"

// Puts the moment that a restore installs together from backups. Pure.
namespace steppe::volumes {

struct RestoreSources {
  // The volumes of the instances to restore that no backup has given yet, each once.
  std::vector<schema::MomentVolume> wanted = {};
  // Whether the next backup also gives the volumes that are not wanted, which the job may have had then.
  bool takes_others = false;
  std::vector<schema::HomeData> untouched = {};  // The data of other instances is never among those.
  // Set for the backups of another job or namespace. A volume goes to the wanted one of its name, with this job's name in
  // front replaced by that of the manifest's instance. If each side has one volume, their names do not matter.
  std::string from_job = {};

  schema::MomentManifest manifest = {};  // The caller sets its instance.
  std::vector<schema::BackupSource> sources = {};
  std::vector<schema::MomentVolume> originals = {};  // what was taken, as the backups name it
  std::vector<std::string> left_out = {};  // wanted volumes that a partial backup lacks, with the cause
  bool is_one_whole_backup = false;

  // Takes what is still wanted from the backup, of which `saved` is the manifest. The caller offers the newest first.
  Result<> take(schema::BackupSource source, const schema::MomentManifest& saved);
  // Makes each volume that was taken a new named volume.
  void rename_beside();

 private:
  bool corresponds(const schema::HomeData& saved, const schema::HomeData& data) const;
};

// "named volume media: CAUSE"
std::string describe_left_out_volume(const schema::LeftOutVolume& volume);

}  // namespace steppe::volumes
