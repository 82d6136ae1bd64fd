#pragma once

#include "init/base/clock.h"

namespace steppe::schema {
class Allocation;
}

namespace steppe::client {

// What a job's `disconnect` block says to the node of an alloc that hears no server any more. Pure.

// After how long without a heartbeat that the servers took the node ends the alloc by itself (stop_on_client_after), so
// that its replacement is the only one; 0: it goes on.
Duration stop_when_alone_after(const schema::Allocation& alloc);

// The same as the node keeps it: a healthy node is silent, too, for up to `ttl`, and as long as a server holds its next
// heartbeat while it waits for a leader (`held`). The servers place a replacement no earlier than `ttl`, their grace and
// stop_on_client_after after they heard of the node (scheduler/alloc_sort.h).
Duration patience_alone(Duration stop_after, Duration ttl, Duration held);

}  // namespace steppe::client
