#include "image/build/pi_card.h"

#include <algorithm>
#include <array>
#include <bit>
#include <format>
#include <utility>

#include "image/build/first_arguments.h"
#include "image/disk/layout.h"
#include "image/sign/key.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/gpt.h"
#include "init/machine/layout.h"
#include "init/upgrade/tryboot.h"

namespace steppe::build {
namespace {

namespace tryboot = upgrade::tryboot;

// Microsoft's "basic data", which the Pi 4's boot loader takes. On an ESP U-Boot would write its UEFI variables.
constexpr std::string_view kTypeBasicData = "EBD0A0A2-B9E5-4433-87C0-68B6B72699C7";
constexpr uint64_t kSectorsPerMib = (1 << 20) / disk::kSector, kFirstMib = 64, kLeastSideMib = 256;

// `env import` takes the first boot_partition of autoboot.txt: the usual side. The other starts if it asks for a trial
// and the request could be removed, or if the usual one cannot be loaded. The device tree is the firmware's.
// init/upgrade/arguments/loader_files.h describes KEPT.ENV and ONCE.ENV.
// ttyS1 is the serial port on the pins; ttyAMA0 leads to Bluetooth.
constexpr std::string_view kCardScript = R"(setenv scratch 0x09000000
setenv kernel_at 0x02800000
setenv initrd_at 0x0a000000
setenv load_side 'load ${devtype} ${devnum}:${side} ${scratch} config.txt &&
  load ${devtype} ${devnum}:${side} ${scratch} args.txt && env import -t ${scratch} ${filesize} steppe_arguments &&
  load ${devtype} ${devnum}:${side} ${kernel_at} kernel.img &&
  load ${devtype} ${devnum}:${side} ${initrd_at} initrd.img'
setenv start_side 'echo "steppe: partition ${side} ${trial}"; run load_side &&
  setenv bootargs "${steppe_arguments} console=ttyS1,115200 ${steppe_extra} loader.takes_arguments"
  "steppe.boot_partition=${card} steppe.boot_side=${side} ${trial}" &&
  booti ${kernel_at} ${initrd_at}:${filesize} ${fdt_addr}'
part uuid ${devtype} ${devnum}:1 card
load ${devtype} ${devnum}:1 ${scratch} autoboot.txt && env import -t -r ${scratch} ${filesize} boot_partition
if test "${boot_partition}" = 3; then setenv idle 2; setenv usual 3; else setenv idle 3; setenv usual 2; fi
setenv kept_file EFI/steppe/arguments/KEPT.ENV
setenv once_file EFI/steppe/arguments/ONCE.ENV
if test -e ${devtype} ${devnum}:1 ${kept_file}; then
load ${devtype} ${devnum}:1 ${scratch} ${kept_file} && env import -t ${scratch} ${filesize} steppe_extra
fi
if test -e ${devtype} ${devnum}:1 ${once_file}; then
load ${devtype} ${devnum}:1 ${scratch} ${once_file} && fatrm ${devtype} ${devnum}:1 ${once_file} &&
  env import -t ${scratch} ${filesize} steppe_extra
fi
setenv side ${idle}
setenv trial steppe.boot_counted=once
if test -e ${devtype} ${devnum}:${idle} TRY; then
fatrm ${devtype} ${devnum}:${idle} TRY
if test -e ${devtype} ${devnum}:${idle} TRY; then echo "steppe: the card cannot be written"; else run start_side; fi
fi
setenv side ${usual}
setenv trial
run start_side
setenv side ${idle}
setenv trial steppe.boot_counted=once
run start_side
echo "steppe: neither partition can be started"
sleep 30
reset
)";

// Changes of the device tree that the firmware has loaded. Nodes are found by their labels, as their paths differ between boards.
// A Pi 5 has the controllers of its pins in the RP1.
constexpr std::string_view kOpenDeviceTree = "fdt addr ${fdt_addr}\nfdt resize 1000\n";
constexpr std::string_view kI2cOverlay = R"(if fdt get value bus /__symbols__ rp1_i2c1; then
fdt get value pins /__symbols__ rp1_gpio
fdt mknode ${pins} i2c1-state
fdt set ${pins}/i2c1-state function i2c1
fdt set ${pins}/i2c1-state pins gpio2 gpio3
fdt set ${pins}/i2c1-state phandle <0x7000>
fdt set ${bus} pinctrl-names default
fdt set ${bus} pinctrl-0 <0x7000>
else fdt get value bus /__symbols__ i2c1
fi
fdt set ${bus} status okay
)";
// The driver spidev refuses to be named as hardware, so the nodes name a chip of its list.
constexpr std::string_view kSpiOverlay = R"(if fdt get value pins /__symbols__ spi0_gpio7; then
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
fdt set ${bus}/spidev@1 spi-max-frequency <125000000>
else echo "steppe: the device tree has no SPI controller for the pins"
fi
)";
// The firmware drives the fan's PWM. The kernel sets it by the processor's temperature: slow from 50 degrees, fast from 65.
constexpr std::string_view kPoeOverlay = R"(fdt get value firmware /__symbols__ firmware
fdt get value zone /__symbols__ cpu_thermal
fdt resize 1000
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
fdt mknode ${zone} cooling-maps
fdt mknode ${zone}/cooling-maps warm
fdt set ${zone}/cooling-maps/warm trip <0x7012>
fdt set ${zone}/cooling-maps/warm cooling-device <0x7011 0 1>
fdt mknode ${zone}/cooling-maps hot
fdt set ${zone}/cooling-maps/hot trip <0x7013>
fdt set ${zone}/cooling-maps/hot cooling-device <0x7011 1 2>
)";

std::string card_script(const spec::TextList& overlays) {
  std::string script(overlays.empty() ? "" : kOpenDeviceTree);
  if (std::ranges::contains(overlays, "i2c")) script += kI2cOverlay;
  if (std::ranges::contains(overlays, "spi")) script += kSpiOverlay;
  if (std::ranges::contains(overlays, "poe")) script += kPoeOverlay;
  return script.append(kCardScript);
}

struct CardPartition {
  std::string_view label;
  uint64_t mib = 0;
  std::map<std::string, std::string_view> files;
  uint64_t first_sector = 0;
  uint64_t sectors() const { return mib * kSectorsPerMib; }
};
using CardPartitions = std::array<CardPartition, 3>;

void store_big_endian(std::string& bytes, size_t at, size_t value) {
  store_le(bytes.data() + at, std::byteswap(static_cast<uint32_t>(value)));
}

// U-Boot's "legacy image" (include/image.h) of one script. A line that begins with spaces continues the one before.
std::string script_image(std::string script) {
  for (size_t at = 0; (at = script.find("\n  ", at)) != std::string::npos;) script.erase(at, 2);
  std::string header(64, '\0'), data(8, '\0');
  store_big_endian(data, 0, script.size());
  data += script;
  store_big_endian(header, 0, 0x27051956);
  store_big_endian(header, 12, data.size());
  store_big_endian(header, 24, machine::crc32(as_bytes(data)));
  store_big_endian(header, 28, 0x05160600);  // Linux, arm64, script, not compressed
  store_big_endian(header, 4, machine::crc32(as_bytes(header)));
  return header + data;
}

// The four entries of the MBR. The ROM wants FAT in the first; one of type EE from sector 1 tells others of the GPT.
std::string hybrid_entries(const CardPartitions& partitions) {
  std::string entries;
  const auto add = [&entries](char type, uint64_t first, uint64_t sectors) {
    std::string entry("\x00\xfe\xff\xff\x00\xfe\xff\xff", 8);  // no cylinders, heads and sectors
    entry[4] = type;
    entry.resize(16);
    store_le(entry.data() + 8, static_cast<uint32_t>(first));
    store_le(entry.data() + 12, static_cast<uint32_t>(sectors));
    entries += entry;
  };
  for (const CardPartition& partition : partitions) add('\x0c', partition.first_sector, partition.sectors());
  add('\xee', 1, kSectorsPerMib - 1);
  return entries;
}

Result<std::string_view> package_file(Packages& packages, std::string_view package, const std::string& path) {
  STEPPE_TRY(const fs::Tree* tree, packages.open(spec::Role::kBoot, std::string(package)));
  STEPPE_TRY(const fs::Node* file, tree->resolve(path).wrap(std::format("package \"{}\"", package)));
  return file->bytes();
}

// What the firmware reads of the partition that it starts from.
Result<std::map<std::string, std::string_view>> board_files(Packages& packages) {
  std::map<std::string, std::string_view> files;
  STEPPE_TRY(const fs::Tree* kernel, packages.kernel());
  for (const auto& [path, node] : kernel->nodes()) {
    const bool wanted = glob_match("*/bcm2837-rpi-*.dtb", path) || glob_match("*/bcm2711-rpi-*.dtb", path) ||
                        glob_match("*/bcm2712-*rpi-5*.dtb", path);
    if (wanted && node.kind == fs::NodeKind::kFile) files[path.substr(path.rfind('/') + 1)] = node.bytes();
  }
  if (files.empty()) return Error(Code::kNotFound, "the kernel's package has no device tree of a Raspberry Pi 3 or 4");
  for (const std::string name : {"start.elf", "fixup.dat", "start4.elf", "fixup4.dat"}) {
    STEPPE_TRY(files[name], package_file(packages, spec::kPiFirmwarePackage, "usr/lib/raspi-firmware/" + name));
  }
  STEPPE_TRY(files[std::string(tryboot::kLoader)],
             package_file(packages, spec::kPiLoaderPackage, "usr/lib/u-boot/rpi_arm64/u-boot.bin"));
  files[std::string(tryboot::kConfig)] = tryboot::kConfigText;
  return files;
}

Result<> write_card(const spec::Spec& spec, CardPartitions partitions, std::string_view seed, uint32_t mode,
                    const Shop& shop, const std::string& path) {
  STEPPE_TRY(const kernel::Beneath work, open_directory(shop.scratch));
  const std::string raw = shop.scratch + "/card.raw";
  const auto run = [&](std::string program, std::vector<std::string> words, std::string_view input = {}) {
    return shop.bench.run({.program = std::move(program),
                           .arguments = std::move(words),
                           .input = input,
                           .environment = {std::format("SOURCE_DATE_EPOCH={}", spec.image.date_s),
                                           "MTOOLS_SKIP_CHECK=1", "MTOOLS_NO_VFAT=0"}});
  };
  const auto id_of = [seed](std::string_view what) { return sign::sha256(as_bytes(std::format("{}{}", seed, what))); };
  std::string table =
      std::format("label: gpt\nlabel-id: {}\nunit: sectors\nfirst-lba: 2048\n", disk::guid_of(id_of("card")));
  uint64_t end = kSectorsPerMib;
  for (CardPartition& one : partitions) {
    one.first_sector = std::exchange(end, end + one.sectors());
    table += std::format("start={}, size={}, type={}, uuid={}, name=\"{}\"\n", one.first_sector, one.sectors(),
                         kTypeBasicData, disk::guid_of(id_of(one.label)), one.label);
  }
  STEPPE_TRY_VOID(work.remove_tree("card.raw"));
  STEPPE_TRY_VOID(work.write("card.raw", {}, mode));
  STEPPE_TRY_VOID(run("truncate", {"-s", std::to_string((end + kSectorsPerMib) * disk::kSector), raw}));
  STEPPE_TRY_VOID(run("sfdisk", {"--quiet", "--no-reread", "--no-tell-kernel", raw}, table));
  STEPPE_TRY_VOID(run("dd", {"of=" + raw, "conv=notrunc", "bs=1", "seek=446"}, hybrid_entries(partitions)));
  for (const CardPartition& one : partitions) {
    const std::string fat = std::format("{}@@{}", raw, one.first_sector * disk::kSector);
    STEPPE_TRY_VOID(run("mformat", {"-i", fat, "-F", "-v", std::string(one.label), "-N",
                                    hex(as_bytes(id_of(one.label))).substr(0, 8), "-T", std::to_string(one.sectors()),
                                    "-h", "64", "-s", "32", "-H", std::to_string(one.first_sector), "::"}));
    for (const std::string& directory : directories_of(one.files)) STEPPE_TRY_VOID(run("mmd", {"-i", fat, directory}));
    for (const auto& [name, bytes] : one.files) {
      STEPPE_TRY_VOID(work.write("card.part", as_bytes(bytes), 0600));
      STEPPE_TRY_VOID(run("mcopy", {"-i", fat, shop.scratch + "/card.part", "::/" + name}));
    }
  }
  STEPPE_TRY_VOID(run("mv", {"-f", raw, path}));
  return {};
}

}  // namespace

Result<> make_pi_card(const spec::Spec& spec, const CardContent& content, Packages& packages, const Shop& shop,
                      const std::string& path) {
  constexpr size_t kMagicAt = 56;  // Linux, Documentation/arch/arm64/booting.rst
  if (content.kernel.size() < kMagicAt || !content.kernel.substr(kMagicAt).starts_with("ARM\x64"))
    return {Code::kInvalid, "the kernel is compressed, or not for arm64: U-Boot cannot start it"};
  // A side holds an image twice. It has room for one of about twice this size.
  const uint64_t side_mib = std::max<uint64_t>(kLeastSideMib, 4 * ((content.image.size() >> 20) + 1));
  CardPartitions partitions = {
      {{machine::kLabelEsp, kFirstMib, {}}, {"STEPPE-A", side_mib, {}}, {"STEPPE-B", side_mib, {}}}};
  auto &first = partitions[0].files, &side = partitions[1].files;
  STEPPE_TRY(first, board_files(packages));
  side = first;
  STEPPE_TRY(const std::string arguments, tryboot::format_arguments(content.arguments));
  side[std::string(tryboot::kImage)] = content.image;
  side[std::string(tryboot::kUnpacked[0])] = content.kernel;
  side[std::string(tryboot::kUnpacked[1])] = content.initrd;
  side[std::string(tryboot::kUnpacked[2])] = arguments;
  const std::string autoboot = tryboot::format_autoboot({.always = tryboot::kSides[0], .once = tryboot::kSides[1]});
  const std::string script = script_image(card_script(spec.boot.overlays));
  first[std::string(tryboot::kAutoboot)] = autoboot;
  first["boot.scr"] = script;
  STEPPE_TRY(first["bootcode.bin"],
             package_file(packages, spec::kPiFirmwarePackage, "usr/lib/raspi-firmware/bootcode.bin"));
  for (const std::string_view package : {spec::kPiFirmwarePackage, spec::kPiLoaderPackage}) {
    STEPPE_TRY(first[std::format("{}.copyright", package)],
               package_file(packages, package, std::format("usr/share/doc/{}/copyright", package)));
  }
  if (!content.config.empty()) first[std::string(machine::kConfigFile)] = content.config;
  STEPPE_TRY(const auto own_arguments, first_arguments(spec, content.config));
  if (const auto kept = own_arguments.find(std::string(::steppe::arguments::kKeptFile)); kept != own_arguments.end())
    first[kept->first] = kept->second;
  std::map<std::string, std::string> extensions;
  for (const auto& [digest, file] : content.extensions) {
    STEPPE_TRY(extensions[digest], io::read_path(file, Bytes::gib(1)));
    first[std::format("{}/{}.ext", machine::kExtensionDirectory, digest)] = extensions[digest];
    partitions[0].mib += (extensions[digest].size() >> 20) * 21 / 20 + 1;
  }
  return write_card(spec, std::move(partitions), sign::sha256(as_bytes(content.image)),
                    content.config.empty() ? 0644 : 0600, shop, path);
}

}  // namespace steppe::build
