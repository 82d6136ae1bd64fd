#include "agent/client/hardware/hardware_watch.h"

#include <atomic>

#include "agent/client/hardware/partition_damage.h"
#include "agent/model/hardware/hardware_faults.h"
#include "agent/schema/stats.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kInspectionInterval = std::chrono::seconds(30), kInspectionLimit = std::chrono::minutes(2);
constexpr Duration kGlanceInterval = std::chrono::seconds(2);

}  // namespace

struct HardwareWatch::Lookers {
  explicit Lookers(const std::string& root) : inspector(root), partitions(root) {}

  Result<health::Inspection> inspect(MonoTime now) {
    health::Inspection found = inspector.inspect(now);
    const std::vector<health::Fault> damage = partitions.examine();
    found.faults.insert(found.faults.begin(), damage.begin(), damage.end());
    wants_glances = inspector.sensors().has_voltage_alarm();
    return found;
  }

  health::Inspector inspector;
  PartitionDamage partitions;
  std::atomic<bool> wants_glances = false;
};

HardwareWatch::HardwareWatch(io::Loop& loop, const std::string& root)
    : loop_(loop), guard_(loop), lookers_(std::make_shared<Lookers>(root)) {}

io::Task<void> HardwareWatch::pause(std::stop_token stop) {
  const MonoTime end = loop_.now() + kInspectionInterval;
  while (lookers_->wants_glances && loop_.now() < end) {
    const Result<> slept = co_await io::sleep_for(loop_, kGlanceInterval, stop);
    if (!slept.ok()) co_return;

    auto glance = [lookers = lookers_, now = loop_.now()] {
      lookers->inspector.sensors().glance_at_voltage(now);
      return Result<>();
    };
    (void)co_await guard_.run(std::move(glance), io::Deadline::in(loop_, kInspectionLimit, stop));
  }
  (void)co_await io::sleep_until(loop_, end, stop);
}

io::Task<void> HardwareWatch::run(std::function<void()> changed, std::stop_token stop) {
  while (!stop.stop_requested()) {
    auto inspect = [lookers = lookers_, now = loop_.now()] { return lookers->inspect(now); };
    Result<health::Inspection> found =
        co_await guard_.run(std::move(inspect), io::Deadline::in(loop_, kInspectionLimit, stop));

    if (found.ok() && !stop.stop_requested()) {
      const bool differs = found->faults != last_.faults;
      last_ = *std::move(found);
      if (differs) changed();
    }
    co_await pause(stop);
  }
}

void HardwareWatch::describe(schema::Node& node) const { model::describe_hardware_faults(last_.faults, node); }

void HardwareWatch::describe(schema::HostStats& stats) const {
  for (const health::InspectedDrive& drive : last_.drives) {
    schema::HostDriveStats& shown = *stats.add_drives();
    shown.set_name(drive.name);
    shown.set_model(drive.model);
    shown.set_serial(drive.serial);
    shown.set_health(std::string(health::state_name(drive.health.state)));
    if (drive.health.wear_percent) shown.set_wear_percent(*drive.health.wear_percent);
    if (drive.health.celsius) shown.set_temperature_c(*drive.health.celsius);
  }
}

}  // namespace steppe::client
