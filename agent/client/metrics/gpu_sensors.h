#pragma once

#include <optional>
#include <string>
#include <vector>

namespace steppe::schema {
class HostStats;
class Node;
}  // namespace steppe::schema

namespace steppe::client {

// One GPU of the node, and what its kernel driver reports. A sensor that the driver lacks stays empty.
struct GpuSensors {
  std::string vendor, model, address;  // address: on the PCI bus, "0000:01:00.0"
  std::optional<double> celsius = {}, watts = {}, fan_rpm = {}, busy_percent = {};
};

// The node's GPUs, without readings.
std::vector<GpuSensors> gpus_of(const schema::Node& node);

// (blocks) Reads the hwmon files (the kernel's Documentation/hwmon/sysfs-interface.rst) of each GPU below `pci_devices`.
void read_gpu_sensors(std::vector<GpuSensors>& gpus, const std::string& pci_devices = "/sys/bus/pci/devices");

// As DeviceStats, in the form that Nomad's device plugins use. GPUs without any reading are left out.
void add_device_stats(const std::vector<GpuSensors>& gpus, schema::HostStats& out);

}  // namespace steppe::client
