#pragma once

#include <vector>

#include "drivers/api/device_host.h"

namespace steppe::schema {
class HostStats;
class NodeReadings;
}  // namespace steppe::schema

namespace steppe::client {

// As DeviceStats, in the form that Nomad's device plugins use. Devices without any reading are left out.
void add_device_stats(const std::vector<drivers::Device>& devices, schema::HostStats& out);

// Adds each GPU, also one without any reading.
void add_card_readings(const std::vector<drivers::Device>& devices, schema::NodeReadings& out);

}  // namespace steppe::client
