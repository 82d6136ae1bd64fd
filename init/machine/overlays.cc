#include "init/machine/overlays.h"

#include <algorithm>
#include <bit>
#include <cctype>
#include <format>
#include <vector>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::machine {
namespace {

constexpr size_t kMaxOverlayBytes = 32 << 10, kMaxOverlayName = 32;

// Nodes are found by their labels, because their paths differ between models. A Pi 5 has its pins in the RP1.
constexpr std::string_view kOneWire = R"(
fdt get value pins /__symbols__ rp1_gpio || fdt get value pins /__symbols__ gpio
fdt get value handle ${pins} phandle
fdt mknode / onewire
fdt set /onewire compatible w1-gpio
fdt set /onewire gpios <${handle} 4 6>)";  // GPIO 4, open drain

constexpr std::string_view kI2c = R"(
fdt get value bus /__symbols__ rp1_i2c1 || fdt get value bus /__symbols__ i2c1
fdt set ${bus} status okay
fdt get value pins /__symbols__ rp1_gpio || setenv pins
test -z "${pins}" || fdt mknode ${pins} i2c1-state
test -z "${pins}" || fdt set ${pins}/i2c1-state function i2c1
test -z "${pins}" || fdt set ${pins}/i2c1-state pins gpio2 gpio3
test -z "${pins}" || fdt set ${pins}/i2c1-state phandle <0x7000>
test -z "${pins}" || fdt set ${bus} pinctrl-names default
test -z "${pins}" || fdt set ${bus} pinctrl-0 <0x7000>)";

// The firmware drives the PWM of the PoE HAT's fan. The kernel sets it by the processor's temperature: slow from
// 50 degrees, fast from 65.
constexpr std::string_view kPoeFan = R"(
fdt get value firmware /__symbols__ firmware
fdt get value zone /__symbols__ cpu_thermal
fdt mknode ${firmware} pwm
fdt set ${firmware}/pwm compatible raspberrypi,firmware-poe-pwm
fdt set ${firmware}/pwm "#pwm-cells" <2>
fdt set ${firmware}/pwm phandle <0x7010>
fdt mknode / pwm-fan
fdt set /pwm-fan compatible pwm-fan
fdt set /pwm-fan pwms <0x7010 0 80000>
fdt set /pwm-fan cooling-levels <0 100 255>
fdt set /pwm-fan "#cooling-cells" <2>
fdt set /pwm-fan phandle <0x7011>
fdt mknode ${zone}/trips warm
fdt set ${zone}/trips/warm type active
fdt set ${zone}/trips/warm temperature <50000>
fdt set ${zone}/trips/warm hysteresis <5000>
fdt set ${zone}/trips/warm phandle <0x7012>
fdt mknode ${zone}/trips hot
fdt set ${zone}/trips/hot type active
fdt set ${zone}/trips/hot temperature <65000>
fdt set ${zone}/trips/hot hysteresis <5000>
fdt set ${zone}/trips/hot phandle <0x7013>
fdt list ${zone}/cooling-maps || fdt mknode ${zone} cooling-maps
fdt mknode ${zone}/cooling-maps warm
fdt set ${zone}/cooling-maps/warm trip <0x7012>
fdt set ${zone}/cooling-maps/warm cooling-device <0x7011 0 1>
fdt mknode ${zone}/cooling-maps hot
fdt set ${zone}/cooling-maps/hot trip <0x7013>
fdt set ${zone}/cooling-maps/hot cooling-device <0x7011 1 2>)";

// The driver spidev refuses to be named as hardware, so the nodes name a chip of its list.
constexpr std::string_view kSpi = R"(
fdt get value pins /__symbols__ spi0_gpio7
fdt get value bus /__symbols__ spi
fdt get value handle ${pins} phandle
fdt set ${bus} status okay
fdt set ${bus} pinctrl-names default
fdt set ${bus} pinctrl-0 <${handle}>
fdt mknode ${bus} spidev@0
fdt set ${bus}/spidev@0 compatible rohm,dh2228fv
fdt set ${bus}/spidev@0 reg <0>
fdt set ${bus}/spidev@0 spi-max-frequency <125000000>
fdt mknode ${bus} spidev@1
fdt set ${bus}/spidev@1 compatible rohm,dh2228fv
fdt set ${bus}/spidev@1 reg <1>
fdt set ${bus}/spidev@1 spi-max-frequency <125000000>)";

constexpr std::string_view kCompiledOverlay = R"(
load ${{devtype}} ${{devnum}}:1 ${{scratch}} ${{overlay_files}}-{}.dtbo
fdt apply ${{scratch}})";

struct BuiltInOverlay {
  std::string_view name, commands;  // a line each, all of which must succeed
};
constexpr BuiltInOverlay kBuiltInOverlays[] = {
    {"i2c", kI2c}, {"one_wire", kOneWire}, {"poe_fan", kPoeFan}, {"spi", kSpi}};

const BuiltInOverlay* built_in_overlay(std::string_view name) {
  const auto* found = std::ranges::find(kBuiltInOverlays, name, &BuiltInOverlay::name);
  return found == std::end(kBuiltInOverlays) ? nullptr : found;
}

// The first step that fails puts the overlay's name into `failed`, and no later one runs.
std::string steps_of(std::string_view name, std::string_view commands) {
  std::string steps;
  for (const std::string_view line : split(trim(commands), '\n'))
    steps += std::format("test -n \"${{failed}}\" || {} || setenv failed {}; ", line, name);
  return steps;
}

// Devicetree Specification, 5.2: the header has ten words, and begins with a magic number and the size.
bool is_whole_device_tree(std::string_view bytes) {
  return bytes.size() >= 40 && bytes.starts_with("\xd0\x0d\xfe\xed") &&
         std::byteswap(load_le<uint32_t>(bytes.data() + 4)) == bytes.size();
}

Result<std::string> read_compiled_overlay(std::string_view name, std::string text) {
  std::erase_if(text, [](unsigned char c) { return std::isspace(c) != 0; });
  std::string bytes = unbase64(text).value_or("");
  if (!is_whole_device_tree(bytes) || !bytes.contains("__overlay__")) {
    return {
        Code::kInvalid,
        std::format("{0} takes true, false, or a whole compiled overlay: what `dtc -@ -O dtb {0}.dts | base64` prints",
                    name)};
  }

  if (bytes.size() > kMaxOverlayBytes)
    return {Code::kInvalid, std::format("{} has {} bytes, at most {}", name, bytes.size(), kMaxOverlayBytes)};
  return bytes;
}

}  // namespace

Result<std::optional<std::string>> read_overlay(std::string_view name, std::string_view value) {
  // The name goes through U-Boot's shell, and into a file name on FAT, which ignores case.
  const auto fits = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-'; };
  if (name.empty() || name.size() > kMaxOverlayName || !std::ranges::all_of(name, fits)) {
    return {Code::kInvalid,
            std::format("\"{:.80}\" is no name of up to {} small letters, digits, _ and -", name, kMaxOverlayName)};
  }

  if (value == "false") return std::optional<std::string>();
  if (value != "true") {
    STEPPE_TRY(std::string bytes, read_compiled_overlay(name, std::string(value)));
    return std::optional(std::move(bytes));
  }
  if (built_in_overlay(name) != nullptr) return std::optional(std::string());

  std::vector<std::string> names;
  for (const BuiltInOverlay& overlay : kBuiltInOverlays) names.emplace_back(overlay.name);
  return {Code::kInvalid,
          std::format("{} is not built in, as {} are: give its .dtbo file in base64", name, join(names, ", "))};
}

OverlayFiles overlay_files(const Overlays& overlays) {
  if (overlays.empty()) return {};

  std::string built_in, own;
  uint32_t checksum = 0;
  for (const auto& [name, bytes] : overlays) {
    if (bytes.empty()) built_in += steps_of(name, built_in_overlay(name)->commands);
    else own += steps_of(name, std::format(kCompiledOverlay, name));
    checksum = crc32c(as_bytes(bytes), checksum);
  }

  // All is one variable, because U-Boot has room for only about a hundred.
  const std::string program = std::format("overlay_steps={}{}true\n", built_in, own);
  OverlayFiles files{.id = std::format("{:08x}", crc32c(as_bytes(program), checksum)), .by_name = {}};
  files.by_name[files.id + ".env"] = program;
  for (const auto& [name, bytes] : overlays) {
    if (!bytes.empty()) files.by_name[std::format("{}-{}.dtbo", files.id, name)] = bytes;
  }
  return files;
}

}  // namespace steppe::machine
