// The names of the attributes and their units are those of Nomad's NVIDIA plugin.
#include <algorithm>
#include <array>
#include <format>

#include "drivers/api/cuda_requirements.h"
#include "drivers/devices/card_dialect.h"
#include "drivers/devices/sysfs.h"

namespace steppe::devices {
namespace {

constexpr double kBytesPerMib = 1 << 20;
// nvmlReturn_t
constexpr int64_t kNvmlTimeout = 10, kNvmlIrqIssue = 11, kNvmlLost = 15, kNvmlResetRequired = 16;
// Xids that a faulty program causes on a sound card (NVIDIA's "Xid Errors").
constexpr std::array<int64_t, 6> kProgramXids = {13, 31, 43, 45, 68, 109};

// "GetName\ttext\t96" -> a call of nvmlDeviceGetName for the card.
std::string on_card(std::string_view call) {
  const size_t tab = std::min(call.find('\t'), call.size());
  return std::format("call\tnvmlDevice{}\tcard{}", call.substr(0, tab), call.substr(tab));
}

class NvidiaDialect final : public CardDialect {
 public:
  explicit NvidiaDialect(std::string library) : library_(std::move(library)) {}

  // clang-format off
  enum Fact : uint8_t {
    kAttach, kUuid, kName, kMinor, kVersion, kMemory, kBar1, kPower, kPowerRange, kCoreClock, kMemoryClock,
    kLinkGeneration, kLinkWidth, kDisplay, kPersistence, kFans, kFanRange, kCoreOffsets, kMemoryOffsets, kIdleCore,
    kIdleMemory, kCuda, kBrand, kCapability
  };
  // clang-format on
  Commands describe() const override {
    return {"attach\t" + library_, on_card("GetUUID\ttext\t96"), on_card("GetName\ttext\t96"),
            on_card("GetMinorNumber\tint"), "call\tnvmlSystemGetDriverVersion\ttext\t80",
            on_card("GetMemoryInfo\tlong3"), on_card("GetBAR1MemoryInfo\tlong3"),
            on_card("GetPowerManagementDefaultLimit\tint"), on_card("GetPowerManagementLimitConstraints\tint\tint"),
            on_card("GetMaxClockInfo\t0\tint"),  // NVML_CLOCK_GRAPHICS
            on_card("GetMaxClockInfo\t2\tint"),  // NVML_CLOCK_MEM
            on_card("GetMaxPcieLinkGeneration\tint"), on_card("GetMaxPcieLinkWidth\tint"),
            on_card("GetDisplayMode\tint"), on_card("GetPersistenceMode\tint"), on_card("GetNumFans\tint"),
            on_card("GetMinMaxFanSpeed\tint\tint"), on_card("GetGpcClkMinMaxVfOffset\tint\tint"),
            on_card("GetMemClkMinMaxVfOffset\tint\tint"),
            // The lowest clocks are those of the idle state, P8.
            on_card("GetMinMaxClockOfPState\t0\t8\tint\tint"), on_card("GetMinMaxClockOfPState\t2\t8\tint\tint"),
            // Unlike its _v2, it does not load libcuda, which may lie outside the loader's path.
            "call\tnvmlSystemGetCudaDriverVersion\tint", on_card("GetBrand\tint"),
            on_card("GetCudaComputeCapability\tint\tint")};
  }

  Result<CardFacts> described(const Replies& replies) override {
    for (const Fact needed : {kAttach, kUuid, kName, kMinor}) {
      const Reply& reply = replies[needed];
      if (reply.code == 0) continue;
      return {reply.code == kNvmlLost ? Code::kIo : Code::kUnsupported,
              reply.text.empty() ? error_text(reply.code) : "NVML does not load: " + printable(reply.text)};
    }
    CardFacts facts{.id = printable(replies[kUuid].text),
                    .name = printable(replies[kName].text),
                    .nvidia_minor = replies[kMinor].integer()};
    add_attributes(replies, facts);
    add_cuda_attributes(replies, facts);
    default_milliwatts_ = replies[kPower].integer();
    fans_ = std::min<int64_t>(replies[kFans].integer(), 8);
    const auto add_range = [&](GpuSetting setting, Fact fact, double per_unit) {
      if (replies[fact].code == 0)
        facts.ranges[setting] = {replies[fact].integer(0, per_unit), replies[fact].integer(1, per_unit)};
    };
    add_range(GpuSetting::kPowerLimit, kPowerRange, 1000);
    add_range(GpuSetting::kCoreOffset, kCoreOffsets, 1);
    add_range(GpuSetting::kMemoryOffset, kMemoryOffsets, 1);
    if (fans_ > 0) add_range(GpuSetting::kFan, kFanRange, 1);
    if (replies[kCoreClock].code == 0)
      facts.ranges[GpuSetting::kCoreClock] = {replies[kIdleCore].integer(), replies[kCoreClock].integer()};
    if (replies[kMemoryClock].code == 0)
      facts.ranges[GpuSetting::kMemoryClock] = {replies[kIdleMemory].integer(), replies[kMemoryClock].integer()};
    return facts;
  }

  Commands sample() const override {
    return {on_card("GetTemperature\t0\tint"),
            on_card("GetPowerUsage\tint"),
            on_card("GetPowerManagementLimit\tint"),
            on_card("GetFanSpeed\tint"),
            on_card("GetUtilizationRates\tint2"),
            on_card("GetMemoryInfo\tlong3"),
            "xids"};
  }

  CardSample sampled(const Replies& replies) const override {
    CardSample out{.reading = {.celsius = replies[0].number(),
                               .watts = replies[1].number(0, 1000),
                               .limit_watts = replies[2].number(0, 1000),
                               .fan_percent = replies[3].number(),
                               .busy_percent = replies[4].number(),
                               .used_mib = replies[5].number(2, kBytesPerMib),
                               .total_mib = replies[5].number(0, kBytesPerMib)}};
    for (size_t i = 0; replies[6].number(i); ++i) {
      const int64_t xid = replies[6].integer(i);
      if (!std::ranges::contains(kProgramXids, xid)) out.fault = std::format("its driver reports Xid {}", xid);
    }
    for (const Reply& reply : replies) {
      if (std::ranges::contains(std::array{kNvmlTimeout, kNvmlIrqIssue, kNvmlLost, kNvmlResetRequired}, reply.code))
        out.fault = error_text(reply.code);
    }
    return out;
  }

  Commands set(GpuSetting setting, int64_t value) const override {
    switch (setting) {
      case GpuSetting::kPowerLimit: return {on_card(std::format("SetPowerManagementLimit\t{}", value * 1000))};
      case GpuSetting::kCoreClock: return {on_card(std::format("SetGpuLockedClocks\t{0}\t{0}", value))};
      case GpuSetting::kMemoryClock: return {on_card(std::format("SetMemoryLockedClocks\t{0}\t{0}", value))};
      case GpuSetting::kCoreOffset: return {on_card(std::format("SetGpcClkVfOffset\t{}", value))};
      case GpuSetting::kMemoryOffset: return {on_card(std::format("SetMemClkVfOffset\t{}", value))};
      case GpuSetting::kFan: return for_each_fan("SetFanSpeed_v2", std::format("\t{}", value));
    }
    return {};
  }

  Commands restore(GpuSetting setting) const override {
    switch (setting) {
      case GpuSetting::kPowerLimit: return {on_card(std::format("SetPowerManagementLimit\t{}", default_milliwatts_))};
      case GpuSetting::kCoreClock: return {on_card("ResetGpuLockedClocks")};
      case GpuSetting::kMemoryClock: return {on_card("ResetMemoryLockedClocks")};
      case GpuSetting::kFan: return for_each_fan("SetDefaultFanSpeed_v2", "");
      default: return set(setting, 0);
    }
  }

  // NVML cannot tell whether clocks are locked. They are lost only with the driver's state, which the process that
  // holds the card open keeps alive.
  Commands read_back(const GpuSettings& settings) const override {
    Commands out;
    if (settings.contains(GpuSetting::kPowerLimit)) out.push_back(on_card("GetPowerManagementLimit\tint"));
    if (settings.contains(GpuSetting::kCoreOffset)) out.push_back(on_card("GetGpcClkVfOffset\tint"));
    if (settings.contains(GpuSetting::kMemoryOffset)) out.push_back(on_card("GetMemClkVfOffset\tint"));
    if (settings.contains(GpuSetting::kFan)) out.push_back(on_card("GetFanControlPolicy_v2\t0\tint"));
    return out;
  }

  std::string error_text(int64_t code) const override {
    switch (code) {
      case 2: return "NVML rejects the value";
      case 3: return "the GPU does not support it";
      case 4: return "NVML denies it: the agent has to run as root";
      case 8: return "a power cable of the GPU is not connected";
      case 9: return "NVIDIA's kernel module is not loaded";
      case kNvmlTimeout: return "its driver timed out";
      case kNvmlIrqIssue: return "its interrupts do not arrive";
      case 13: return "this version of NVML lacks the function";
      case kNvmlLost: return "it has fallen off the bus";
      case kNvmlResetRequired: return "it needs a reset";
      case 18: return "NVML and the kernel module are of different versions: reboot after a driver upgrade";
      default: return std::format("NVML error {}", code);
    }
  }

 private:
  static void add_attributes(const Replies& replies, CardFacts& facts) {
    const auto add = [&](const char* name, Fact fact, double per_unit, const char* unit) {
      if (replies[fact].code == 0) facts.attributes[name] = {replies[fact].integer(0, per_unit), unit};
    };
    add("memory", kMemory, kBytesPerMib, "MiB");
    add("bar1", kBar1, kBytesPerMib, "MiB");
    add("power", kPower, 1000, "W");
    add("cores_clock", kCoreClock, 1, "MHz");
    add("memory_clock", kMemoryClock, 1, "MHz");
    for (const auto& [name, fact] : {std::pair{"display_state", kDisplay}, {"persistence_mode", kPersistence}}) {
      if (replies[fact].code == 0) facts.attributes[name] = {replies[fact].integer() != 0 ? "Enabled" : "Disabled"};
    }
    constexpr std::array<int64_t, 7> kLaneMegabytes = {0, 250, 500, 985, 1969, 3938, 7563};  // by generation
    const int64_t generation = std::clamp<int64_t>(replies[kLinkGeneration].integer(), 0, 6);
    const int64_t bandwidth = kLaneMegabytes.at(static_cast<size_t>(generation)) * replies[kLinkWidth].integer();
    if (bandwidth > 0) facts.attributes["pci_bandwidth"] = {bandwidth, "MB/s"};
  }

  static void add_cuda_attributes(const Replies& replies, CardFacts& facts) {
    // By nvmlBrandType_t, as images' requirements spell them.
    constexpr std::array kBrands = {"unknown",   "quadro",    "tesla",  "nvs",        "grid",    "geforce",
                                    "titan",     "vapps",     "vpc",    "vcs",        "vws",     "cloudgaming",
                                    "quadrortx", "nvidiartx", "nvidia", "geforcertx", "titanrtx"};
    const auto add = [&](const char* name, Fact fact, std::string text) {
      if (replies[fact].code == 0) facts.attributes[name] = {std::move(text)};
    };

    const int64_t version = replies[kCuda].integer();
    const auto brand = static_cast<size_t>(replies[kBrand].integer());
    add(cuda::kDriverVersion, kVersion, printable(replies[kVersion].text));
    add(cuda::kCudaVersion, kCuda, std::format("{}.{}", version / 1000, version % 1000 / 10));
    add(cuda::kBrand, kBrand, kBrands.at(brand < kBrands.size() ? brand : 0));
    add(cuda::kComputeCapability, kCapability,
        std::format("{}.{}", replies[kCapability].integer(0), replies[kCapability].integer(1)));
  }

  Commands for_each_fan(std::string_view function, std::string_view rest) const {
    Commands out;
    for (int64_t fan = 0; fan < fans_; ++fan) out.push_back(on_card(std::format("{}\t{}{}", function, fan, rest)));
    return out;
  }

  std::string library_;
  int64_t default_milliwatts_ = 0, fans_ = 0;
};

}  // namespace

std::unique_ptr<CardDialect> nvidia_dialect(std::string library) {
  return std::make_unique<NvidiaDialect>(std::move(library));
}

}  // namespace steppe::devices
