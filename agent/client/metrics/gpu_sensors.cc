#include "agent/client/metrics/gpu_sensors.h"

#include <algorithm>

#include "agent/schema/readings.pb.h"
#include "agent/schema/stats.pb.h"
#include "agent/schema/value.pb.h"

namespace steppe::client {
namespace {

schema::Value& stat_named(schema::DeviceStats& stats, const char* name) {
  auto& attributes = (*stats.mutable_stats()->mutable_object()->mutable_fields())["Attributes"];
  return (*attributes.mutable_object()->mutable_fields())[name];
}

void add_stat(schema::DeviceStats& stats, const char* name, const char* unit, std::optional<double> value,
              std::optional<double> of = {}) {
  if (!value) return;
  schema::Value& stat = stat_named(stats, name);
  auto& fields = *stat.mutable_object()->mutable_fields();
  fields["FloatNumeratorVal"].set_number(*value);
  if (of) fields["FloatDenominatorVal"].set_number(*of);
  fields["Unit"].set_text(unit);
  if (!stats.has_summary()) *stats.mutable_summary() = stat;
}

}  // namespace

void add_device_stats(const std::vector<drivers::Device>& devices, schema::HostStats& out) {
  for (const drivers::Device& gpu : devices) {
    const drivers::GpuReading& reading = gpu.reading;
    schema::DeviceStats stats;
    add_stat(stats, "Temperature", "C", reading.celsius);
    add_stat(stats, "Power usage", "W", reading.watts, reading.limit_watts);
    add_stat(stats, "Fan speed", "RPM", reading.fan_rpm);
    add_stat(stats, "Fan duty", "%", reading.fan_percent);
    add_stat(stats, "GPU utilization", "%", reading.busy_percent);
    add_stat(stats, "Memory state", "MiB", reading.used_mib, reading.total_mib);
    if (!gpu.tuning.empty())
      (*stat_named(stats, "Profile").mutable_object()->mutable_fields())["StringVal"].set_text(gpu.tuning);
    if (!stats.has_stats()) continue;
    stats.set_timestamp(out.timestamp());
    const auto known = std::ranges::find_if(*out.mutable_device_stats(), [&](const schema::DeviceGroupStats& group) {
      return group.vendor() == gpu.vendor && group.name() == gpu.name;
    });
    schema::DeviceGroupStats& group = known == out.mutable_device_stats()->end() ? *out.add_device_stats() : *known;
    group.set_vendor(gpu.vendor);
    group.set_type(gpu.type);
    group.set_name(gpu.name);
    (*group.mutable_instance_stats())[gpu.id] = std::move(stats);
  }
}

void add_card_readings(const std::vector<drivers::Device>& devices, schema::NodeReadings& out) {
  for (const drivers::Device& gpu : devices) {
    if (gpu.type != "gpu") continue;

    schema::CardReading& card = *out.add_cards();
    card.set_address(gpu.address);
    card.set_vendor(gpu.vendor);
    card.set_model(gpu.name);
    card.set_fault(gpu.fault);

    const drivers::GpuReading& reading = gpu.reading;
    if (reading.celsius) card.set_celsius(*reading.celsius);
    if (reading.watts) card.set_watts(*reading.watts);
    if (reading.fan_percent) card.set_fan_percent(*reading.fan_percent);
    if (reading.fan_rpm) card.set_fan_rpm(*reading.fan_rpm);
    if (reading.busy_percent) card.set_busy_percent(*reading.busy_percent);
  }
}

}  // namespace steppe::client
