#include "agent/client/devices/node_devices.h"

#include <algorithm>
#include <format>

#include "agent/schema/node.pb.h"
#include "drivers/api/cuda_requirements.h"

namespace steppe::client {
namespace {

using Group = std::vector<const drivers::Device*>;

// A card that does not answer has no memory size, and stays with the others of its name.
bool belongs_to(const drivers::Device& device, const Group& group) {
  const auto memory = device.attributes.find("memory");
  return std::ranges::all_of(group, [&](const drivers::Device* other) {
    const auto theirs = other->attributes.find("memory");
    return other->vendor == device.vendor && other->type == device.type && other->name == device.name &&
           (memory == device.attributes.end() || theirs == other->attributes.end() || memory->second == theirs->second);
  });
}

void show_group(const Group& group, schema::NodeDeviceResource& out) {
  const auto healthy = std::ranges::find_if(group, [](const drivers::Device* one) { return one->fault.empty(); });
  const drivers::Device& first = healthy == group.end() ? *group.front() : **healthy;
  out.set_vendor(first.vendor);
  out.set_type(first.type);
  out.set_name(first.name);
  for (const auto& [name, attribute] : first.attributes) {
    schema::Attribute& shown = (*out.mutable_attributes())[name];
    shown.set_unit(attribute.unit);
    if (const auto* number = std::get_if<int64_t>(&attribute.value)) shown.set_int_value(*number);
    if (const auto* text = std::get_if<std::string>(&attribute.value)) shown.set_string_value(*text);
  }
  (*out.mutable_attributes())["shares"].set_int_value(first.shares);
  // The scheduler takes the first free instance, so in this order no card is shared while another is idle.
  for (int64_t share = 1; share <= first.shares; ++share) {
    for (const drivers::Device* device : group) {
      schema::NodeDevice& instance = *out.add_instances();
      instance.set_id(share == 1 ? device->id : std::format("{}::{}", device->id, share));
      instance.set_healthy(device->fault.empty());
      instance.set_health_description(device->fault);
      if (!device->address.empty()) instance.mutable_locality()->set_pci_bus_id(device->address);
      if (device->numa_node) instance.mutable_locality()->set_numa_node(*device->numa_node);
    }
  }
}

}  // namespace

void show_devices(const std::vector<drivers::Device>& devices, schema::Node& node) {
  std::vector<Group> groups;
  for (const drivers::Device& device : devices) {
    const auto group = std::ranges::find_if(groups, [&](const Group& one) { return belongs_to(device, one); });
    (group == groups.end() ? groups.emplace_back() : *group).push_back(&device);
  }
  node.mutable_node_resources()->clear_devices();
  for (const Group& group : groups) show_group(group, *node.mutable_node_resources()->add_devices());
  auto& attributes = *node.mutable_attributes();
  const auto gpus = std::ranges::count(devices, "gpu", &drivers::Device::type);
  if (gpus > 0) attributes["gpu.count"] = std::to_string(gpus);
  else attributes.erase("gpu.count");
  attributes.erase("gpu.cuda_version");
  for (const drivers::Device& device : devices) {
    if (std::string version = device.text_of(cuda::kCudaVersion); !version.empty())
      attributes["gpu.cuda_version"] = std::move(version);
  }

  const bool nvidia = std::ranges::contains(devices, "nvidia", &drivers::Device::vendor);
  for (const char* key : {"driver.docker.runtimes", "driver.podman.runtimes"}) {
    if (attributes.contains(key)) attributes[key] = nvidia ? "nvidia,runc" : "runc";
  }
}

void add_device_event(const drivers::DeviceNews& news, WallTime now, schema::Node& node) {
  constexpr int kMostEvents = 8;  // fewer than the servers keep
  // The servers tell events apart by their times.
  const int64_t latest = node.events().empty() ? 0 : node.events().rbegin()->timestamp();
  schema::NodeEvent& event = *node.add_events();
  event.set_subsystem("Device");
  event.set_message(news.message);
  event.set_timestamp(std::max(now.unix_ns, latest + 1));
  if (!news.id.empty()) (*event.mutable_details())["device"] = news.id;
  if (node.events_size() > kMostEvents) node.mutable_events()->DeleteSubrange(0, 1);
}

}  // namespace steppe::client
