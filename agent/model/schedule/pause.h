#pragma once

#include <algorithm>
#include <string_view>

#include "agent/schema/alloc.pb.h"

// Reads a pause or a completion from what a node has reported. Pure.
namespace steppe::model {

// The values of TaskState.paused. It is empty for a task that runs by its schedule, or has none.
inline constexpr std::string_view kScheduledPause = "scheduled_pause", kForcedPause = "force_pause",
                                  kForcedRun = "force_run";

// Also while the task still stops for the pause.
bool is_paused(const schema::TaskState& task);
// The task's state for people: "paused" in place of "pending".
std::string shown_state(const schema::TaskState& task);

// `alloc` is an allocation or its stub.
template <class Alloc>
bool has_paused_task(const Alloc& alloc) {
  return std::ranges::any_of(alloc.task_states(), [](const auto& task) { return is_paused(task.second); });
}

// Whether its client status stays "running" after all its tasks have ended well, as that of a migration does.
template <class Alloc>
bool rests_completed(const Alloc& alloc) {
  const auto ended_well = [](const auto& task) { return task.second.state() == "dead" && !task.second.failed(); };
  return alloc.client_status() == "running" && alloc.desired_status() == "run" && !alloc.task_states().empty() &&
         std::ranges::all_of(alloc.task_states(), ended_well);
}

// The client status for people: "paused" or "completed" in place of "running".
template <class Alloc>
std::string shown_status(const Alloc& alloc) {
  if (rests_completed(alloc)) return "completed";
  return alloc.client_status() == "running" && has_paused_task(alloc) ? "paused" : alloc.client_status();
}

}  // namespace steppe::model
