#pragma once

#include <functional>
#include <stop_token>

#include "agent/schema/changes.pb.h"
#include "agent/server/core/core.h"

namespace steppe::conditions {
class Monitor;
}

namespace steppe::changes {

// Until the stop, and while this server leads: gives `add` a record for each condition that begins or ends. A new leader
// starts from the conditions that the last one has stored, so an election records none. `core` and `monitor` outlive it.
io::Task<void> record_conditions(server::Core& core, conditions::Monitor& monitor,
                                 std::function<void(schema::Change)> add, std::stop_token stop);

}  // namespace steppe::changes
