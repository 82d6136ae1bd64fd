#include "agent/volumes/restic/trial_part.h"

#include <utility>

namespace steppe::restic {
namespace {

// restic also compares each file with each pattern.
constexpr size_t kMaxTrialPaths = 4000, kMaxTrialPathBytes = 400 << 10;
constexpr std::string_view kReplacementCharacter = "\xEF\xBF\xBD";

}  // namespace

std::string include_pattern(std::string_view path) {
  std::string pattern;
  while (!path.empty()) {
    if (path.starts_with(kReplacementCharacter)) {
      pattern += '?';
      path.remove_prefix(kReplacementCharacter.size());
      continue;
    }

    if (std::string_view("\\[]*?").contains(path.front())) pattern += '\\';
    pattern += path.front();
    path.remove_prefix(1);
  }
  return pattern;
}

void TrialPart::leave_directories(const std::string& next_path) {
  for (; !open_.empty() && !next_path.starts_with(open_.back().prefix); open_.pop_back()) {
    const Directory& left = open_.back();
    for (; paths_.size() > left.paths_before; paths_.pop_back()) path_bytes_ -= paths_.back().size();
    paths_.push_back(left.prefix.substr(0, left.prefix.size() - 1));
    path_bytes_ += paths_.back().size();
  }
}

void TrialPart::add(const ListedFile& file) {
  const std::string previous = std::exchange(last_path_, file.path);
  total_bytes_ += file.bytes;
  counts_.set_total_files(counts_.total_files() + 1);
  if (is_full_ || counts_.total_files() <= counts_.first_file()) return;

  leave_directories(file.path);
  is_full_ = counts_.files() > 0 && (counts_.bytes() + file.bytes > max_bytes_ || paths_.size() >= kMaxTrialPaths ||
                                     path_bytes_ >= kMaxTrialPathBytes);
  if (is_full_) return;

  for (size_t slash = file.path.find('/', 1); slash != std::string::npos; slash = file.path.find('/', slash + 1)) {
    std::string prefix = file.path.substr(0, slash + 1);
    if (!previous.starts_with(prefix)) open_.push_back({std::move(prefix), paths_.size()});
  }

  if (counts_.files() == 0) first_path_ = file.path;
  paths_.push_back(file.path);
  path_bytes_ += file.path.size();
  counts_.set_files(counts_.files() + 1);
  counts_.set_bytes(counts_.bytes() + file.bytes);
}

uint64_t next_trial_file(const schema::BackupTrialPart& part) {
  const uint64_t next = part.first_file() + part.files();
  return next < part.total_files() ? next : 0;
}

}  // namespace steppe::restic
