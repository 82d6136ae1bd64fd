#pragma once

#include <memory>

#include "agent/os/rollout/service.h"

namespace steppe::profiles {

// Serves the Profile.* methods, and on the leader carries out next_step(). What is handed in outlives it.
std::unique_ptr<rollout::Driver> make_keeper(server::Core& core, rollout::Conductor& conductor);

}  // namespace steppe::profiles
