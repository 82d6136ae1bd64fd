#include "image/build/pi_script.h"

#include <algorithm>
#include <bit>
#include <format>
#include <vector>

#include "init/base/text.h"
#include "init/machine/gpt.h"

namespace steppe::build {
namespace {

// A line that begins with spaces continues the one before. The script has no loop, which Ctrl-C could end.
//
// Memory begins at 0 on a Pi, and at 1 GiB on QEMU's `virt`. The pins' serial port is ttyS1, and the image's ttyAMA0
// leads to Bluetooth. A Pi 5 has its debug connector instead.
//
// `env import` takes the first boot_partition of autoboot.txt: the usual side. The other starts if it asks for a trial
// and the request could be removed, or if the usual one cannot be loaded.
//
// init/upgrade/arguments/loader_files.h describes KEPT.ENV and ONCE.ENV, and init/machine/overlays.h the overlays. They
// change a copy of the firmware's device tree, because one that fails leaves the tree damaged.
constexpr std::string_view kCardScript = R"(setexpr memory ${kernel_addr_r} / 0x40000000
setexpr memory ${memory} * 0x40000000
setexpr kernel_at ${memory} + 0x02800000
setexpr scratch ${memory} + 0x09000000
setexpr tree_at ${memory} + 0x09400000
setexpr initrd_at ${memory} + 0x0a000000
fdt addr ${fdt_addr}
setenv port ttyAMA0
if test "${board}" = rpi; then setenv port ttyS1; fi
if fdt get value uart /__symbols__ uart10; then setenv port ttyAMA10; fi

setenv own EFI/steppe/arguments
if test -e ${devtype} ${devnum}:1 ${own}/KEPT.ENV; then
load ${devtype} ${devnum}:1 ${scratch} ${own}/KEPT.ENV && env import -t ${scratch} ${filesize} steppe_extra overlays
fi
if test -e ${devtype} ${devnum}:1 ${own}/ONCE.ENV; then
if load ${devtype} ${devnum}:1 ${scratch} ${own}/ONCE.ENV && fatrm ${devtype} ${devnum}:1 ${own}/ONCE.ENV; then
setenv overlays
env import -t ${scratch} ${filesize} steppe_extra overlays
fi
fi

setenv tree ${fdt_addr}
setenv overlay_files ${own}/overlays/${overlays}
setenv load_overlays 'fdt move ${fdt_addr} ${tree_at} 180000 &&
  load ${devtype} ${devnum}:1 ${scratch} ${overlay_files}.env && env import -t ${scratch} ${filesize} overlay_steps'
if test -n "${overlays}"; then
if run load_overlays; then run overlay_steps; else setenv failed files; fi
if test -n "${failed}"; then setenv failed loader.failed_overlay=${failed}; else fdt resize 1000; setenv tree ${tree_at}; fi
fi

setenv load_side 'load ${devtype} ${devnum}:${side} ${scratch} config.txt &&
  load ${devtype} ${devnum}:${side} ${scratch} args.txt && env import -t ${scratch} ${filesize} steppe_arguments &&
  load ${devtype} ${devnum}:${side} ${kernel_at} kernel.img &&
  load ${devtype} ${devnum}:${side} ${initrd_at} initrd.img'
setenv start_side 'echo "steppe: partition ${side} ${trial}"; run load_side &&
  setexpr steppe_arguments sub console=ttyAMA0, console=${port}, &&
  setenv bootargs "${steppe_arguments} ${steppe_extra} loader.takes_arguments loader.takes_overlays ${failed}"
  "steppe.boot_partition=${card} steppe.boot_side=${side} ${trial}" &&
  booti ${kernel_at} ${initrd_at}:${filesize} ${tree}'
part uuid ${devtype} ${devnum}:1 card
load ${devtype} ${devnum}:1 ${scratch} autoboot.txt && env import -t -r ${scratch} ${filesize} boot_partition
if test "${boot_partition}" = 3; then setenv idle 2; setenv usual 3; else setenv idle 3; setenv usual 2; fi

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

struct LoaderDefault {
  std::string_view debian, ours;
};
constexpr LoaderDefault kLoaderDefaults[] = {
    {"bootcmd=bootflow scan", "bootcmd=bootflow scan;reset"},
    {"bootdelay=2", "bootdelay=-2"},
    {"boot_targets=mmc usb pxe dhcp", "boot_targets=mmc usb"},
    {"stdin=serial,usbkbd", "stdin=nulldev"},
};

void store_big_endian(std::string& bytes, size_t at, size_t value) {
  store_le(bytes.data() + at, std::byteswap(static_cast<uint32_t>(value)));
}

}  // namespace

// The format is U-Boot's "legacy image" (include/image.h).
std::string pi_boot_script() {
  std::string script(kCardScript);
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

// The defaults are NAME=VALUE texts, each ended by a zero, and one more zero ends them. Ours take less room.
Result<std::string> unattended_loader(std::string_view uboot) {
  const auto unknown = [](std::string_view line) {
    return Error(Code::kInvalid, std::format("u-boot.bin lacks the default \"{}\": this builder is too old for that "
                                             "version of U-Boot",
                                             line));
  };
  const size_t begin = uboot.find(std::string(kLoaderDefaults[0].debian) + '\0');
  const size_t end = uboot.find(std::string_view("\0\0", 2), begin);
  if (end == std::string_view::npos) return unknown(kLoaderDefaults[0].debian);

  std::vector<std::string_view> lines = split(uboot.substr(begin, end - begin), '\0');
  for (const LoaderDefault& change : kLoaderDefaults) {
    const auto line = std::ranges::find(lines, change.debian);
    if (line == lines.end()) return unknown(change.debian);
    *line = change.ours;
  }

  std::string defaults;
  for (const std::string_view line : lines) defaults.append(line).push_back('\0');
  defaults.resize(end - begin);
  return std::string(uboot).replace(begin, defaults.size(), defaults);
}

}  // namespace steppe::build
