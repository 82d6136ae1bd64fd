#include "init/sys/health/board.h"

#include <format>

#include "init/sys/health/pi_firmware.h"
#include "init/sys/health/sysfs.h"

namespace steppe::health {
namespace {

// In thousandths of a degree. AMD's processors and a Pi's firmware begin to throttle here, and do not tell the kernel.
constexpr int64_t kAmdThrottles = 95'000, kPiThrottles = 80'000;
constexpr int kThrottledShare = 20;  // A twentieth of the time is more than the bursts of any turbo.

// Returns the power of ten below it, so that the cause does not change with every error.
std::string rough_count(int64_t count) {
  int64_t least = 1;
  while (least <= count / 10) least *= 10;
  return least == 1 ? "" : std::format("at least {} ", least);
}

void judge_memory(const std::string& part, const std::string& described, int64_t corrected, int64_t uncorrected,
                  std::vector<Fault>& out) {
  if (uncorrected > 0) {
    out.push_back({FaultKind::kMemoryFailing, part,
                   std::format("{} has had errors that ECC could not correct since the machine started", described)});
  } else if (corrected > 0) {
    out.push_back({FaultKind::kMemoryCorrected, part,
                   std::format("{} has had {}errors that ECC corrected since the machine started", described,
                               rough_count(corrected))});
  }
}

// Returns the temperature from which the kernel slows the processors down.
std::optional<int64_t> passive_trip_point(const std::string& zone) {
  constexpr std::string_view kSuffix = "type";
  for (const std::string& type : sysfs::names(zone, "trip_point_*_type")) {
    if (sysfs::text(zone + type) != "passive") continue;
    const auto limit = sysfs::number(std::format("{}{}temp", zone, type.substr(0, type.size() - kSuffix.size())));
    if (limit.value_or(0) > 0) return limit;
  }
  return std::nullopt;
}

}  // namespace

// Documentation/admin-guide/RAS/main.rst of the kernel.
void examine_memory(const std::string& root, std::vector<Fault>& out) {
  const std::string controllers = root + "sys/devices/system/edac/mc/";
  for (const std::string& controller : sysfs::names(controllers, "mc*")) {
    const std::string at = controllers + controller + "/";
    int64_t corrected = sysfs::number(at + "ce_count").value_or(0);
    int64_t uncorrected = sysfs::number(at + "ue_count").value_or(0);
    if (corrected == 0 && uncorrected == 0) continue;

    for (const std::string& module : sysfs::names(at)) {
      if (!module.starts_with("dimm") && !module.starts_with("rank")) continue;
      const int64_t own_corrected = sysfs::number(at + module + "/dimm_ce_count").value_or(0);
      const int64_t own_uncorrected = sysfs::number(at + module + "/dimm_ue_count").value_or(0);
      const std::string described = std::format("memory module {} ({})", sysfs::text(at + module + "/dimm_label"),
                                                sysfs::text(at + module + "/dimm_location"));
      judge_memory(std::format("{}-{}", controller, module), described, own_corrected, own_uncorrected, out);
      corrected -= own_corrected;
      uncorrected -= own_uncorrected;
    }

    judge_memory(controller, "the memory of controller " + controller, corrected, uncorrected, out);
  }
}

void examine_connection_table(const std::string& root, std::vector<Fault>& out) {
  const std::string settings = root + "proc/sys/net/netfilter/nf_conntrack_";
  const int64_t room = sysfs::number(settings + "max").value_or(0);
  if (room <= 0 || sysfs::number(settings + "count").value_or(0) < room - room / 20) return;

  out.push_back({FaultKind::kConnectionTableFull, "conntrack",
                 std::format("the kernel's table of {} connections is nearly full, so it may drop new ones", room)});
}

// Intel's processors count the time for which they have throttled.
void BoardSensors::look_at_throttling(MonoTime now) {
  const std::string processors = root_ + "sys/devices/system/cpu/";
  const int64_t passed_ms = looked_ ? (now - *looked_) / std::chrono::milliseconds(1) : 0;
  for (const std::string& processor : sysfs::names(processors, "cpu*")) {
    const std::string at = processors + processor;
    const std::optional<int64_t> total = sysfs::number(at + "/thermal_throttle/package_throttle_total_time_ms");
    if (!total) continue;

    const auto before = throttled_ms_.find(processor);
    if (before != throttled_ms_.end() && (*total - before->second) * kThrottledShare > passed_ms)
      hot_["the processor in socket " + sysfs::text(at + "/topology/physical_package_id")] = now;
    throttled_ms_[processor] = *total;
  }
  looked_ = now;
}

// Other sensors are not read: that of a hard disk would wake it.
void BoardSensors::look_at_hwmon(MonoTime now) {
  const std::string sensors = root_ + "sys/class/hwmon/";
  voltage_alarm_.clear();
  int amd_socket = 0;
  for (const std::string& sensor : sysfs::names(sensors)) {
    const std::string at = sensors + sensor + "/", name = sysfs::text(at + "name");
    if (name == "rpi_volt") voltage_alarm_ = at + "in0_lcrit_alarm";
    if (name != "coretemp" && name != "k10temp") continue;

    // Intel's count stands still while the throttling lasts. Its device is "coretemp.SOCKET".
    const std::string device = sysfs::link_name(at + "device");
    const std::string socket = name == "k10temp" ? std::to_string(amd_socket++) : device.substr(device.find('.') + 1);
    const auto limit = name == "k10temp" ? std::optional(kAmdThrottles) : sysfs::number(at + "temp1_crit");
    if (limit && sysfs::number(at + "temp1_input").value_or(0) >= *limit)
      hot_["the processor in socket " + socket] = now;
  }
}

void BoardSensors::look_at_zones(MonoTime now) {
  const std::string zones = root_ + "sys/class/thermal/";
  const bool is_pi = sysfs::text(root_ + "sys/firmware/devicetree/base/model").starts_with("Raspberry Pi");
  for (const std::string& zone : sysfs::names(zones, "thermal_zone*")) {
    const std::string at = zones + zone + "/";
    const std::optional<int64_t> limit = is_pi ? std::optional(kPiThrottles) : passive_trip_point(at);
    if (limit && sysfs::number(at + "temp").value_or(0) >= *limit)
      hot_[is_pi ? "the processor" : "the thermal zone " + sysfs::text(at + "type")] = now;
  }
}

void BoardSensors::glance_at_voltage(MonoTime now) {
  if (has_voltage_alarm() && sysfs::text(voltage_alarm_) == "1") dipped_ = now;
}

// kPiHadUndervoltage stays set, so it dates only the first dip.
void BoardSensors::note_pi_throttled(uint32_t bits, MonoTime now) {
  if ((bits & kPiHasUndervoltage) != 0 || ((bits & kPiHadUndervoltage) != 0 && !dipped_)) dipped_ = now;
}

void BoardSensors::examine(MonoTime now, std::vector<Fault>& out) {
  look_at_throttling(now);
  look_at_hwmon(now);
  look_at_zones(now);
  std::erase_if(hot_, [&](const auto& one) { return now - one.second >= kHeatRemembered; });
  for (const auto& [part, seen] : hot_)
    out.push_back({FaultKind::kOverheating, part.substr(part.rfind(' ') + 1), part + " is slowed down by heat"});

  glance_at_voltage(now);
  if (!has_voltage_alarm()) note_pi_throttled(ask_pi_throttled(root_).value_or(0), now);
  if (dipped_ && now - *dipped_ < kDipRemembered) {
    out.push_back({FaultKind::kUndervoltage, "board",
                   "the board's voltage has been too low, which slows it down and can damage what is on its SD card"});
  }
}

}  // namespace steppe::health
