#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/server/core/core.h"

namespace steppe::server {

// The last lines before a task's latest failure, as plain text.
struct FailureOutput {
  WallTime at;
  std::string standard_output, standard_error;
};

// Nothing if none are stored, or this server cannot decrypt them yet. The caller checks read-logs. Loop thread.
std::optional<FailureOutput> failure_output(Core& core, const state::Snapshot& snapshot, std::string_view alloc_id,
                                            std::string_view task);

}  // namespace steppe::server
