#pragma once

#include "agent/client/hooks/alloc_hook.h"

namespace steppe::client {

class StartGate;

// For a job with Docker's life cycle, and null for others. It stops a group after those that wait for it, fails a
// deployment whose tasks keep crashing, and removes the tasks' writable layers with the allocation.
std::unique_ptr<AllocHook> make_docker_life_hook(const AllocInput& input, StartGate& gate);

}  // namespace steppe::client
