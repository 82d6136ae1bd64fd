#pragma once

#include <map>
#include <set>

#include "agent/volumes/restic/backup_listing.h"

// Finds the backups between which a volume has lost most of its data.
namespace steppe::restic {

// The bytes of the files in each volume of a backup, or of its dump.
using VolumeSizes = std::map<std::string, uint64_t>;
using SizesByBackup = std::map<std::string, VolumeSizes>;

Result<> add_listed_file(const ListedFile& file, VolumeSizes& sizes);
// Tells whether a volume has lost all its bytes, or more than half of them and at least 16 KiB.
bool has_shrunk(uint64_t before, uint64_t after);

// Returns the ids of the backups just before and just after a volume has shrunk. The later one is the evidence for the
// next call. For each volume, the latest two such changes count, and the one from the largest size. `backups` are newest
// first, and `sizes` has them all.
std::set<std::string> backups_to_spare(const std::vector<schema::Backup>& backups, const SizesByBackup& sizes);

// Makes `sizes` have these backups and no others. It lists only those that it lacks. Loop thread.
io::Task<Result<>> measure_backups(io::Loop& loop, Runner run, const std::vector<schema::Backup>& backups,
                                   SizesByBackup& sizes);

}  // namespace steppe::restic
