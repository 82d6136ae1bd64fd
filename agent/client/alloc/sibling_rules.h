#pragma once

#include "agent/client/context/client_context.h"

namespace steppe::schema {
class Allocation;
}

// What an allocation with Docker's life cycle decides by the other allocations of its instance on this node. Loop thread
// only.
namespace steppe::client {

// Whether other groups must stop before this one.
bool stops_after_others(const schema::Allocation& alloc);
// Waits for those of them that are being stopped, and at most for as long as they may take. It leaves the allocation time
// for its own stop before `deadline`. `alloc` outlives the call.
io::Task<void> await_dependents(const ClientContext& context, const schema::Allocation& alloc, io::Deadline deadline);

// Whether so many restarts fail a deployment. They do not while a sibling is starting, since many programs exit until
// their database answers.
bool keeps_crashing(const ClientContext& context, const schema::Allocation& alloc, uint64_t restarts);

}  // namespace steppe::client
