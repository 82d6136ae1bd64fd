#pragma once

#include "agent/volumes/restic/backup_listing.h"

// Chooses the files that one trial restores of a large backup. Pure.
namespace steppe::restic {

// Returns the pattern for restic's --include that matches a listed path, and all below it.
std::string include_pattern(std::string_view path);

// A part is a run of files in the order of the listing. It has at least one, whatever its size. It ends at the limit of
// bytes, or when its paths would no longer fit on a command line.
class TrialPart {
 public:
  // `wanted` has the first file and the limit.
  explicit TrialPart(const schema::BackupTrialPart& wanted) : max_bytes_(wanted.bytes()) {
    counts_.set_first_file(wanted.first_file());
  }

  // Takes each file of the listing in turn.
  void add(const ListedFile& file);

  const schema::BackupTrialPart& counts() const { return counts_; }
  // Its files, or the directories of which it has all files.
  const std::vector<std::string>& paths() const { return paths_; }
  const std::string& first_path() const { return first_path_; }
  uint64_t total_bytes() const { return total_bytes_; }

 private:
  struct Directory {
    std::string prefix;  // ends with a slash
    size_t paths_before = 0;
  };

  void leave_directories(const std::string& next_path);

  uint64_t max_bytes_, total_bytes_ = 0;
  schema::BackupTrialPart counts_;
  std::vector<std::string> paths_;
  size_t path_bytes_ = 0;
  std::vector<Directory> open_;  // those above the last file that have begun within the part
  std::string first_path_, last_path_;
  bool is_full_ = false;
};

// Returns the first file of the part that follows this one.
uint64_t next_trial_file(const schema::BackupTrialPart& part);

}  // namespace steppe::restic
