#pragma once

#include <string>
#include <vector>

#include "agent/schema/conditions.pb.h"
#include "agent/server/membership/autopilot.h"
#include "agent/state/store.h"
#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::node_loss {

// Says what the death of a node would cost now, in all namespaces. It works on a fork of the state, and changes nothing.
// Call it on the store's thread. kNotFound if there is no such node.
io::Task<Result<schema::NodeLoss>> predict(io::Loop& loop, state::Store& store,
                                           std::vector<server::MemberHealth> servers, std::string node_id);

}  // namespace steppe::node_loss
