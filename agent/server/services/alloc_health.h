#pragma once

#include <cstdint>
#include <string>

#include "agent/state/snapshot.h"

// Judges whether an allocation serves at present. A node gives its verdict for a deployment only once, so the servers
// look at tasks and checks themselves after a restart or a reboot. Pure.
namespace steppe::server {

enum class Disruption : uint8_t {
  // The group's `update.health_check` applies. The deployment's verdict does not, since a restart may be the cure.
  kRestart,
  // The group's `migrate.health_check` applies, as in a drain. A deployment must have found the allocation healthy.
  kRollout,
};

// Returns why the allocation is not healthy, such as "its http check fails". It is empty for a healthy one.
// `expected_checks` is how many checks it had before the disruption, if that is known.
std::string health_obstacle(const state::Snapshot& snapshot, const state::AllocView& alloc, Disruption disruption,
                            int64_t expected_checks = 0);

// Returns how many checks its node has reported.
int64_t count_checks(const state::Snapshot& snapshot, const state::AllocView& alloc);

}  // namespace steppe::server
