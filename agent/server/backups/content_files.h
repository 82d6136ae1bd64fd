#pragma once

#include <string>
#include <vector>

#include "agent/state/snapshot.h"
#include "init/base/result.h"

namespace steppe::server {

// The pushed content that goes into a backup of the cluster's state.
struct ContentToSave {
  std::vector<std::string> arguments;  // for `restic backup`; empty without content
  size_t lacking = 0;  // files that other servers have, and this one does not
  size_t lost = 0;  // files that no server has
};

// Writes the list of what to leave out to `list_path`. Blocks.
Result<ContentToSave> content_to_save(const state::Snapshot& snapshot, const std::string& content_directory,
                                      const std::string& list_path);

}  // namespace steppe::server
