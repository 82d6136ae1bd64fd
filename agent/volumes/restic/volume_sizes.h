#pragma once

#include <functional>
#include <map>

#include "agent/volumes/restic/program.h"

// Finds the backups between which a volume has lost most of its data.
namespace steppe::restic {

// The bytes of the files in each volume of a backup, or of its dump.
using VolumeSizes = std::map<std::string, uint64_t>;
using SizesByBackup = std::map<std::string, VolumeSizes>;

// Counts one line of `ls --json`.
Result<> add_listed_file(std::string_view line, VolumeSizes& sizes);
// Tells whether a volume has lost all its bytes, or more than half of them and at least 16 KiB.
bool has_shrunk(const VolumeSizes& before, const VolumeSizes& after);

// Returns the ids of `expired` without the backups just before and just after a volume has shrunk. The later one is the
// evidence for the next call. `backups` are all of one repository, newest first, in which `run` runs restic. `known` saves
// listing a backup twice. Loop thread.
using Runner = std::function<io::Task<Result<std::string>>(Run)>;
io::Task<Result<std::vector<std::string>>> spare_shrunk(io::Loop& loop, Runner run,
                                                        const std::vector<schema::Backup>& backups,
                                                        std::vector<std::string> expired, SizesByBackup& known);

}  // namespace steppe::restic
