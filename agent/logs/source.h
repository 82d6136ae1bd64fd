#pragma once

#include <string>

#include "init/sys/kernel/beneath.h"

namespace steppe::logs {

// Below the node's allocation directory. It holds the logs of removed allocations, laid out as they were.
inline constexpr std::string_view kKeptDirectory = ".logs";

// A task whose output is on this node.
struct Source {
  std::string space, job_id, parent_id, group, alloc_id, task;
  bool ended = false;  // nothing is writing, so a last line needs no line break
  bool kept = false;  // its allocation has been removed, so it never runs again

  std::string key(size_t stream) const;  // "ALLOC/TASK/STREAM"
};

// (blocks) The directory of its allocation, or that of the kept logs. No link in it is followed, because a task could
// put one to its secrets among the logs.
Result<kernel::Beneath> open_source(const std::string& alloc_dir, const Source& source);

// Valid UTF-8 without colour sequences, in which control characters other than the tab are written as "\x1b".
std::string plain_text(std::string_view line);

inline constexpr size_t kFailureLines = 20, kFailureBytes = 2048;

// The end of `text` within those limits, each line as plain text.
std::string failure_excerpt(std::string_view text);

}  // namespace steppe::logs
