#pragma once

#include "agent/volumes/restic/program.h"

// Has restic write a backup's files into a directory, for a restore or as a trial. Loop thread.
namespace steppe::restic {

struct Extraction {
  schema::Backup backup;
  std::string directory = {};
  std::vector<std::string> paths = {};  // in the backup; empty: all
  bool verifies = false;  // reads the files back, and compares them with the backup's checksums
};
io::Task<Result<>> restore_files(io::Loop& loop, Runner run, Extraction extraction, std::stop_token stop);

// Restores and verifies the backup in an empty directory, which the caller removes. Of one that is larger than
// `wanted.bytes`, or than the disk has room for, it takes the part that begins at `wanted.first_file`. A file that is
// larger than both is read and checked without being written.
io::Task<Result<schema::BackupTrialPart>> try_restore(io::Loop& loop, Runner run, Extraction extraction,
                                                      schema::BackupTrialPart wanted, std::stop_token stop);

}  // namespace steppe::restic
