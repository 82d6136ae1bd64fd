#include "drivers/devices/pci_cards.h"

#include <algorithm>
#include <array>
#include <format>

#include "drivers/devices/sysfs.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::devices {
namespace {

// ATI chips that are on server boards and in QEMU: Rage XL, Rage 128, Radeon 7000, ES1000.
constexpr std::array<uint32_t, 4> kConsoleChips = {0x4752, 0x5046, 0x5159, 0x515e};

// Empty: the device is no GPU.
std::string gpu_vendor(const PciCard& card, uint32_t class_code) {
  const bool display = class_code >> 16 == 0x03, accelerator = class_code >> 16 == 0x12;
  if (card.vendor_id == 0x10de && display) return "nvidia";
  if (card.vendor_id == 0x8086 && display) return "intel";
  const bool amd = card.vendor_id == 0x1002 && !std::ranges::contains(kConsoleChips, card.device_id);
  return amd && (display || accelerator) ? "amd" : "";
}

std::string read_list(const std::string& path) { return or_default(kernel::read_host_file(path, Bytes::mib(8))); }

}  // namespace

std::vector<PciCard> find_cards(const std::string& root) {
  std::vector<PciCard> cards;
  const std::string bus = root + "/sys/bus/pci/devices/";
  for (const std::string& address : names_in(bus)) {
    PciCard card{.address = address, .directory = bus + address};
    const uint32_t class_code = hex_number(attribute_at(card.directory + "/class")).value_or(0);
    if (class_code >> 16 != 0x03 && class_code >> 16 != 0x12) continue;
    card.vendor_id = hex_number(attribute_at(card.directory + "/vendor")).value_or(0);
    card.device_id = hex_number(attribute_at(card.directory + "/device")).value_or(0);
    card.vendor = gpu_vendor(card, class_code);
    if (card.vendor.empty()) continue;
    if (const auto node = parse_uint(attribute_at(card.directory + "/numa_node")); node.ok()) card.numa_node = *node;
    card.driver = link_name(card.directory + "/driver");
    card.drm = names_in(card.directory + "/drm");
    std::erase_if(card.drm,
                  [](const std::string& name) { return !name.starts_with("card") && !name.starts_with("renderD"); });
    const std::vector<std::string> monitors = names_in(card.directory + "/hwmon");
    if (!monitors.empty()) card.hwmon = card.directory + "/hwmon/" + monitors.front();
    card.crash_dump = exists(card.directory + "/devcoredump");
    cards.push_back(std::move(card));
  }
  return cards;
}

// "73BF,	C1,	AMD Radeon RX 6800 XT"
std::string name_in_amdgpu_ids(std::string_view list, uint32_t device_id, uint32_t revision) {
  for (const std::string_view line : split(list, '\n')) {
    const std::vector<std::string_view> fields = split(line, ',');
    if (fields.size() >= 3 && hex_number(trim(fields[0])) == device_id && hex_number(trim(fields[1])) == revision)
      return printable(fields[2]);
  }
  return "";
}

// A vendor's line, "8086  Intel Corporation", is followed by a line for each device: "\t56a0  DG2 [Arc A770]".
std::string name_in_pci_ids(std::string_view list, uint32_t vendor_id, uint32_t device_id) {
  const size_t vendor = list.find(std::format("\n{:04x}  ", vendor_id));
  if (vendor == std::string_view::npos) return "";
  const std::string wanted = std::format("\t{:04x}  ", device_id);
  const std::vector<std::string_view> lines = split(list.substr(vendor + 1), '\n');
  for (size_t i = 1; i < lines.size() && (lines[i].starts_with('\t') || lines[i].starts_with('#')); ++i) {
    if (lines[i].starts_with(wanted)) return printable(lines[i].substr(wanted.size()));
  }
  return "";
}

std::vector<std::string> usr_roots(const std::string& root) {
  std::vector<std::string> roots = {root};
  const std::string extensions = root + "/run/steppe/extensions/";
  for (const std::string& name : names_in(extensions)) roots.push_back(extensions + name);
  return roots;
}

std::string model_name(const std::string& root, const PciCard& card) {
  const std::vector<std::string> roots = usr_roots(root);
  std::string name;
  if (card.vendor == "amd") {
    const uint32_t revision = hex_number(attribute_at(card.directory + "/revision")).value_or(0);
    for (size_t i = 0; i < roots.size() && name.empty(); ++i)
      name = name_in_amdgpu_ids(read_list(roots[i] + "/usr/share/libdrm/amdgpu.ids"), card.device_id, revision);
  }
  for (const char* list : {"/usr/share/misc/pci.ids", "/usr/share/hwdata/pci.ids"}) {
    for (size_t i = 0; i < roots.size() && name.empty(); ++i)
      name = name_in_pci_ids(read_list(roots[i] + list), card.vendor_id, card.device_id);
  }
  return name.empty() ? std::format("{:04x}:{:04x}", card.vendor_id, card.device_id) : name;
}

}  // namespace steppe::devices
