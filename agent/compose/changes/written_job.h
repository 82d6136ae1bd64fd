#pragma once

#include "agent/schema/job.pb.h"

namespace steppe::compose {

// Returns a stored job without its state, its pins, its stop, and the containers of `compose run`. Pure.
schema::Job without_server_fields(schema::Job job);

}  // namespace steppe::compose
