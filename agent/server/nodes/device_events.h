#pragma once

#include "agent/server/core/core.h"

namespace steppe::schema {
class Node;
}

namespace steppe::server {

// A node registers with its latest events about devices. Stores those that its record lacks.
io::Task<void> keep_device_events(Core& core, NodeId id, const schema::Node& sent);

}  // namespace steppe::server
