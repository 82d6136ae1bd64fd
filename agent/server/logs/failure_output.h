#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/server/core/core.h"
#include "agent/state/item_kinds.h"

namespace steppe::server {

// SealedItem of a TaskFailure, by "ALLOC/TASK".
inline constexpr std::string_view kTaskFailureItems = state::declared_kind("task_failure");

// The last lines before a task's latest failure, as plain text.
struct FailureOutput {
  WallTime at;
  std::string standard_output, standard_error;
};

// Nothing if none are stored, or this server cannot decrypt them yet. The caller checks read-logs. Loop thread.
std::optional<FailureOutput> failure_output(Core& core, const state::Snapshot& snapshot, std::string_view alloc_id,
                                            std::string_view task);

}  // namespace steppe::server
