#include "agent/client/metrics/gpu_sensors.h"

#include "agent/schema/node.pb.h"
#include "agent/schema/stats.pb.h"
#include "agent/schema/value.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// A GPU that is powered down fails the read.
std::optional<double> read_sensor(const std::string& path, double per_unit) {
  const Result<int64_t> raw = parse_int(trim(kernel::read_host_file(path).value_or("")));
  return raw.ok() ? std::optional(static_cast<double>(*raw) / per_unit) : std::nullopt;
}

void add_stat(schema::DeviceStats& stats, const char* name, const char* unit, std::optional<double> value) {
  if (!value) return;
  auto& attributes = (*stats.mutable_stats()->mutable_object()->mutable_fields())["Attributes"];
  schema::Value& stat = (*attributes.mutable_object()->mutable_fields())[name];
  auto& fields = *stat.mutable_object()->mutable_fields();
  fields["FloatNumeratorVal"].set_number(*value);
  fields["Unit"].set_text(unit);
  if (!stats.has_summary()) *stats.mutable_summary() = stat;
}

}  // namespace

std::vector<GpuSensors> gpus_of(const schema::Node& node) {
  std::vector<GpuSensors> gpus;
  for (const schema::NodeDeviceResource& group : node.node_resources().devices()) {
    if (group.type() != "gpu") continue;
    for (const schema::NodeDevice& device : group.instances()) {
      gpus.push_back({group.vendor(), group.name(), device.locality().pci_bus_id()});
    }
  }
  return gpus;
}

void read_gpu_sensors(std::vector<GpuSensors>& gpus, const std::string& pci_devices) {
  for (GpuSensors& gpu : gpus) {
    const std::string device = pci_devices + "/" + gpu.address;
    gpu.busy_percent = read_sensor(device + "/gpu_busy_percent", 1);
    const auto monitors = kernel::Beneath::at(device + "/hwmon");
    if (!monitors.ok()) continue;
    const auto entries = monitors->list(".");
    if (!entries.ok() || entries->empty()) continue;
    const std::string monitor = device + "/hwmon/" + entries->front().name;
    gpu.celsius = read_sensor(monitor + "/temp1_input", 1e3);
    gpu.watts = read_sensor(monitor + "/power1_average", 1e6);
    if (!gpu.watts) gpu.watts = read_sensor(monitor + "/power1_input", 1e6);
    gpu.fan_rpm = read_sensor(monitor + "/fan1_input", 1);
  }
}

void add_device_stats(const std::vector<GpuSensors>& gpus, schema::HostStats& out) {
  schema::DeviceGroupStats* group = nullptr;
  for (const GpuSensors& gpu : gpus) {
    schema::DeviceStats stats;
    add_stat(stats, "Temperature", "C", gpu.celsius);
    add_stat(stats, "Power usage", "W", gpu.watts);
    add_stat(stats, "Fan speed", "RPM", gpu.fan_rpm);
    add_stat(stats, "GPU utilization", "%", gpu.busy_percent);
    if (!stats.has_summary()) continue;
    stats.set_timestamp(out.timestamp());
    if (group == nullptr || group->vendor() != gpu.vendor || group->name() != gpu.model) {
      group = out.add_device_stats();
      group->set_vendor(gpu.vendor);
      group->set_type("gpu");
      group->set_name(gpu.model);
    }
    (*group->mutable_instance_stats())[gpu.address] = std::move(stats);
  }
}

}  // namespace steppe::client
