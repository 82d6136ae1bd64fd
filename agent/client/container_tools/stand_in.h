#pragma once

#include "agent/client/container_tools/container_tools.h"

namespace steppe::client {

// A container in the place of one that has failed, for `alloc debug` to enter. It has the task's image, files, user,
// capabilities and limits. It has no network, and its only process waits.
struct StandIn {
  drivers::TaskConfig config;
  kernel::Fd layer_lock;  // invalid: what the task wrote was not kept
};

// The task's image stays until it is released for `holder`. Blocks.
Result<StandIn> prepare_stand_in(ContainerHost& host, const drivers::Driver& driver, const TaskInput& task,
                                 const std::string& holder);

}  // namespace steppe::client
