#pragma once

#include "tests/cluster/seed_run.h"

namespace steppe::cluster {

// A fleet of devices (sim_device.h) with the product's client on each. They are offline half of the time, change their
// addresses, lose their power and fill their cards, and a tenth of them are broken. The leader restarts now and then.
// Their owner runs a good version, a bad one, and another good one, from which one device is held back. These hold:
//
//   - each sound device ends on the newest good version, and the held one stays on its own
//   - the bad version reaches no more sound devices than max_parallel and the job's limit of failures together
//   - no task is stopped under its lock, or before its successor's files are on the device
//   - each allocation's port is on its device's address at the end, and none was replaced for that
SeedReport run_fleet_seed(World::Options options, size_t devices = 100);

}  // namespace steppe::cluster
