#pragma once

#include "tests/cluster/seed_run.h"

namespace steppe::cluster {

// A fleet of devices (sim_device.h) with the product's client on each. They are offline half of the time, change their
// addresses, lose their power and fill their cards, and a tenth of them are broken. The leader restarts now and then.
// Their owner runs a good version, a bad one, and another good one, from which one device is held back. With two seeds of
// three, the job is a project of four groups with a migration, on a third of the devices. The bad version fails in one
// group, at once or after its verdict. With three seeds of four, a broker that all need is away for up to 12 minutes
// during the first update. Some devices then get a value of their own. These hold:
//
//   - the outage stops no version, and each sound device ends with its own value
//   - each sound device ends on the newest good version, and the held one stays on its own
//   - no device ends on a mix of versions
//   - the bad version reaches no more sound devices than docs/reference/fleets.md says
//   - no task is stopped under its lock, before its successor's files are on the device, or before its migration has ended
//   - each allocation's port is on its device's address at the end, and none was replaced for that
SeedReport run_fleet_seed(World::Options options, size_t devices = 100);

}  // namespace steppe::cluster
