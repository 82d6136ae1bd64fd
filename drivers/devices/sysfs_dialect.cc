// The files are described in the kernel's Documentation/hwmon/sysfs-interface.rst and gpu/amdgpu/thermal.rst.
#include <algorithm>
#include <array>
#include <cerrno>
#include <format>

#include "drivers/devices/card_dialect.h"
#include "drivers/devices/overdrive_table.h"
#include "drivers/devices/sysfs.h"

namespace steppe::devices {
namespace {

class SysfsDialect final : public CardDialect {
 public:
  explicit SysfsDialect(PciCard card) : card_(std::move(card)) {
    const bool xe = card_.driver == "xe";
    const std::string i915 = std::format("drm/{}/gt_", card_.drm.empty() ? "" : card_.drm.front());
    intel_limit_ = xe ? "tile0/gt0/freq0/max_freq" : i915 + "max_freq_mhz";
    intel_lowest_ = xe ? "tile0/gt0/freq0/rpn_freq" : i915 + "RPn_freq_mhz";
    intel_highest_ = xe ? "tile0/gt0/freq0/rp0_freq" : i915 + "RP0_freq_mhz";
  }

  // clang-format off
  enum Fact : uint8_t {
    kProduct, kUniqueId, kMemory, kVisibleMemory, kPower, kPowerLow, kPowerHigh, kOverdrive, kFanMode, kLowest, kHighest,
    kLevels
  };
  // clang-format on
  Commands describe() const override {
    return {read("product_name"),         read("unique_id"),
            read("mem_info_vram_total"),  read("mem_info_vis_vram_total"),
            sensor("power1_cap_default"), sensor("power1_cap_min"),
            sensor("power1_cap_max"),     read("pp_od_clk_voltage"),
            sensor("pwm1_enable"),        read(intel_lowest_),
            read(intel_highest_),         read("pp_dpm_sclk")};
  }

  Result<CardFacts> described(const Replies& replies) override {
    CardFacts facts{.name = printable(replies[kProduct].text)};
    facts.unread = std::ranges::count_if(replies, [](const Reply& reply) {
      return !std::ranges::contains(std::array{0, ENOENT, EINVAL, EOPNOTSUPP, ENODATA}, reply.code);
    });
    if (replies[kUniqueId].code == 0) facts.rocm_id = "GPU-" + printable(replies[kUniqueId].text);
    const auto add = [&](const char* name, Fact fact, double per_unit, const char* unit) {
      if (replies[fact].integer() > 0) facts.attributes[name] = {replies[fact].integer(0, per_unit), unit};
    };
    add("memory", kMemory, 1 << 20, "MiB");
    add("bar1", kVisibleMemory, 1 << 20, "MiB");
    add("power", kPower, 1e6, "W");
    add("cores_clock", kHighest, 1, "MHz");
    default_microwatts_ = replies[kPower].integer();
    if (default_microwatts_ > 0 && replies[kPowerHigh].integer() > 0) {
      // 0 would mean the default.
      facts.ranges[GpuSetting::kPowerLimit] = {std::max<int64_t>(1, replies[kPowerLow].integer(0, 1e6)),
                                               replies[kPowerHigh].integer(0, 1e6)};
    }
    if (replies[kFanMode].code == 0) facts.ranges[GpuSetting::kFan] = {0, 100};
    intel_mhz_ = replies[kHighest].integer();
    if (intel_mhz_ > 0) facts.ranges[GpuSetting::kCoreClock] = {replies[kLowest].integer(), intel_mhz_};
    core_ = read_overdrive_clock(replies[kOverdrive].text, "SCLK");
    memory_ = read_overdrive_clock(replies[kOverdrive].text, "MCLK");
    if (core_) facts.ranges[GpuSetting::kCoreClock] = {core_->low, core_->high};
    if (memory_) facts.ranges[GpuSetting::kMemoryClock] = {memory_->low, memory_->high};

    offset_ = read_overdrive_offset(replies[kOverdrive].text, replies[kLevels].text);
    if (offset_) facts.ranges[GpuSetting::kCoreOffset] = {offset_->low, offset_->high};
    if (offset_ && offset_->rated_mhz > 0)
      facts.ranges[GpuSetting::kCoreClock] = {offset_->rated_mhz + offset_->low, offset_->rated_mhz + offset_->high};
    return facts;
  }

  Commands sample() const override {
    return {sensor("temp1_input"),
            sensor("power1_average"),
            sensor("power1_input"),
            sensor("power1_cap"),
            sensor("fan1_input"),
            sensor("pwm1"),
            read("gpu_busy_percent"),
            read("mem_info_vram_used"),
            read("mem_info_vram_total"),
            sensor("temp2_input"),
            "head\t" + card_.directory + "/config"};
  }

  CardSample sampled(const Replies& replies) const override {
    CardSample out{.reading = {.celsius = replies[0].number(0, 1e3),
                               .watts = replies[1].number(0, 1e6),
                               .limit_watts = replies[3].number(0, 1e6),
                               .fan_rpm = replies[4].number(),
                               .fan_percent = replies[5].number(0, 2.55),
                               .busy_percent = replies[6].number(),
                               .used_mib = replies[7].number(0, 1 << 20),
                               .total_mib = replies[8].number(0, 1 << 20)}};
    if (!out.reading.watts) out.reading.watts = replies[2].number(0, 1e6);
    if (!out.reading.celsius) out.reading.celsius = replies[9].number(0, 1e3);  // xe's first sensor
    // A read from a device that is gone yields all ones. Of an SR-IOV function the first four bytes always do.
    if (replies[10].code == 0 && replies[10].text == "-1") out.fault = "it has fallen off the bus";
    return out;
  }

  Commands set(GpuSetting setting, int64_t value) const override {
    if (setting == GpuSetting::kPowerLimit) return {write(card_.hwmon, "power1_cap", value * 1'000'000)};
    if (setting == GpuSetting::kFan)
      return {write(card_.hwmon, "pwm1_enable", 1), write(card_.hwmon, "pwm1", (value * 255 + 50) / 100)};
    const bool core = setting == GpuSetting::kCoreClock;
    if (offset_ && (core || setting == GpuSetting::kCoreOffset))
      return {overdrive(offset_->command(core ? value - offset_->rated_mhz : value)), overdrive("c")};

    const std::optional<OverdriveClock>& clock = core ? core_ : memory_;
    if (!clock) return {write(card_.directory, intel_limit_, value)};

    Commands out;
    for (const std::string& command : clock->limit_commands(core ? 's' : 'm', value)) out.push_back(overdrive(command));
    out.push_back(overdrive("c"));
    return out;
  }

  Commands restore(GpuSetting setting) const override {
    if (setting == GpuSetting::kPowerLimit) return {write(card_.hwmon, "power1_cap", default_microwatts_)};
    if (setting == GpuSetting::kFan) return {write(card_.hwmon, "pwm1_enable", 2)};
    if (intel_mhz_ > 0) return {write(card_.directory, intel_limit_, intel_mhz_)};
    return {overdrive("r"), overdrive("c")};  // both clocks: the one that stays is set again afterwards
  }

  Commands read_back(const GpuSettings& settings) const override {
    Commands out;
    if (settings.contains(GpuSetting::kPowerLimit)) out.push_back(sensor("power1_cap"));
    if (settings.contains(GpuSetting::kFan)) out.push_back(sensor("pwm1_enable"));
    if (settings.contains(GpuSetting::kCoreClock) || settings.contains(GpuSetting::kMemoryClock) ||
        settings.contains(GpuSetting::kCoreOffset))
      out.push_back(read(intel_mhz_ > 0 ? intel_limit_ : "pp_od_clk_voltage"));
    return out;
  }

  std::string error_text(int64_t code) const override {
    return Error::from_errno(static_cast<int>(code), card_.driver).message();
  }

 private:
  std::string read(std::string_view file) const { return std::format("read\t{}/{}", card_.directory, file); }
  std::string sensor(std::string_view file) const {
    return card_.hwmon.empty() ? "read\t" : std::format("read\t{}/{}", card_.hwmon, file);
  }
  static std::string write(std::string_view directory, std::string_view file, int64_t value) {
    return std::format("write\t{}/{}\t{}\n", directory, file, value);
  }
  std::string overdrive(std::string_view command) const {
    return std::format("write\t{}/pp_od_clk_voltage\t{}\n", card_.directory, command);
  }

  PciCard card_;
  std::string intel_limit_, intel_lowest_, intel_highest_;
  int64_t default_microwatts_ = 0, intel_mhz_ = 0;
  std::optional<OverdriveClock> core_, memory_;
  std::optional<OverdriveOffset> offset_;
};

}  // namespace

std::unique_ptr<CardDialect> sysfs_dialect(PciCard card) { return std::make_unique<SysfsDialect>(std::move(card)); }

}  // namespace steppe::devices
