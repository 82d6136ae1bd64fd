#pragma once

#include "agent/client/hooks/alloc_hook.h"

namespace steppe::client {

class StartGate;
struct HomeNode;

// For a job with Docker's life cycle, and null for others. It stops a group after those that wait for it, fails a
// deployment whose tasks keep crashing, takes over the writable layers of a service that was stopped, and removes
// them with the allocation.
std::unique_ptr<AllocHook> make_docker_life_hook(const AllocHookContext& context, const AllocInput& input,
                                                 StartGate& gate);

// Whether a finished allocation has the writable layers that its service gets back when it is started.
bool holds_stopped_layers(const HomeNode& node, const schema::Allocation& alloc);

}  // namespace steppe::client
