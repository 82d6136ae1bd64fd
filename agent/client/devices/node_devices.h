#pragma once

#include <vector>

#include "drivers/api/device_host.h"

namespace steppe::schema {
class Node;
}

namespace steppe::client {

// Replaces the node's devices and their attributes. Devices of one name and memory size form a group, which has the
// attributes of its first healthy device.
void show_devices(const std::vector<drivers::Device>& devices, schema::Node& node);

// Adds to the events that the node registers with. The servers keep those that they do not have yet.
void add_device_event(const drivers::DeviceNews& news, WallTime now, schema::Node& node);

}  // namespace steppe::client
