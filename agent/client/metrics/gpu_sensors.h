#pragma once

#include <vector>

#include "drivers/api/device_host.h"

namespace steppe::schema {
class HostStats;
}

namespace steppe::client {

// As DeviceStats, in the form that Nomad's device plugins use. Devices without any reading are left out.
void add_device_stats(const std::vector<drivers::Device>& devices, schema::HostStats& out);

}  // namespace steppe::client
