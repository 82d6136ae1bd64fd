#include "init/sys/device/unbound_controllers.h"

#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::device {
namespace {

// "0x010601" -> "010601"
std::string hex_digits_at(const std::string& path) {
  const std::string text = or_default(kernel::read_host_file(path, Bytes::kib(4)));
  return text.starts_with("0x") ? std::string(trim(text).substr(2)) : "";
}

std::string_view controller_kind(std::string_view class_code) {
  if (class_code.starts_with("01") || class_code.starts_with("0805") || class_code.starts_with("0c04"))
    return "storage";
  if (class_code.starts_with("02")) return "network";
  return class_code.starts_with("0c03") && class_code != "0c03fe" && class_code != "0c0340" ? "USB"
                                                                                            : "";  // not gadgets, USB4
}

}  // namespace

std::vector<std::string> unbound_controllers(const std::string& root) {
  std::vector<std::string> out;
  const std::string bus = root + "sys/bus/pci/devices/";
  const Result<kernel::Beneath> devices = kernel::Beneath::at(bus);
  if (!devices.ok()) return out;
  for (const kernel::DirectoryEntry& entry : or_default(devices->list(""))) {
    const std::string device = bus + entry.name;
    const std::string_view kind = controller_kind(hex_digits_at(device + "/class"));
    if (kind.empty() || or_default(kernel::read_host_file(device + "/uevent")).contains("DRIVER=")) continue;
    out.push_back(std::format("{} controller {}:{} at {}", kind, hex_digits_at(device + "/vendor"),
                              hex_digits_at(device + "/device"), entry.name));
  }
  return out;
}

}  // namespace steppe::device
