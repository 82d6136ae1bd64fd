#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Serves Alloc.NextJob, which gives a node only the version that the scheduler has asked it to prepare.
void serve_next_job(Core& core, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::server
