#include "agent/cli/rented/device_drivers.h"

#include <algorithm>
#include <filesystem>

#include "init/base/text.h"
#include "init/sys/health/sysfs.h"

namespace steppe::rented {
namespace {

namespace sysfs = health::sysfs;

constexpr std::string_view kBusesWithModules[] = {"pci:*", "scsi:*", "usb:*", "virtio:*", "vmbus:*", "xen:*"};
// Debian's kernels have the drivers for PCI bridges and for virtio's PCI transport built in.
constexpr std::string_view kBuiltIn[] = {"pci:*bc06sc*", "pci:v00001AF4d*"};

bool needs_module(std::string_view modalias) {
  const auto matches = [&](std::string_view pattern) { return glob_match(pattern, modalias); };
  return std::ranges::any_of(kBusesWithModules, matches) && std::ranges::none_of(kBuiltIn, matches);
}

void add_devices(const std::filesystem::path& in_sysfs, std::vector<DrivenDevice>& devices) {
  std::error_code ignored;
  for (auto at = std::filesystem::canonical(in_sysfs, ignored); at.has_relative_path(); at = at.parent_path()) {
    const DrivenDevice device{sysfs::text(at / "modalias"), sysfs::link_name(at / "driver")};
    if (!device.driver.empty() && needs_module(device.modalias) && !std::ranges::contains(devices, device))
      devices.push_back(device);

    // An NVMe disk that may have several paths is below its subsystem, which has links to the controllers.
    if (at.parent_path().filename() != "nvme-subsystem") continue;
    for (const std::string& name : sysfs::names(at, "nvme*")) {
      if (std::filesystem::is_symlink(at / name, ignored)) add_devices(at / name, devices);
    }
  }
}

}  // namespace

std::vector<DrivenDevice> devices_behind(const std::string& in_sysfs) {
  std::vector<DrivenDevice> devices;
  add_devices(in_sysfs, devices);
  return devices;
}

std::vector<DrivenDevice> without_driver(std::vector<DrivenDevice> devices, const boot::ModuleIndex& index) {
  std::erase_if(devices, [&](const DrivenDevice& device) { return !index.find(device.modalias).empty(); });
  return devices;
}

}  // namespace steppe::rented
