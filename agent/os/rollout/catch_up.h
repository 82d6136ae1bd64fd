#pragma once

#include "agent/os/rollout/conductor.h"

namespace steppe::rollout {

// The leader's duty to start the catch-ups that are due (behind.h). The references outlive the task.
io::Task<void> run_catch_ups(server::Core& core, Conductor& conductor, std::stop_token stop);

}  // namespace steppe::rollout
