#include "init/machine/host/device_links.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/machine/storage/content.h"
#include "init/machine/storage/device_reader.h"
#include "init/sys/device/disks.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::host {
namespace {

using Path = std::filesystem::path;

std::string attribute(const Path& directory, const char* name) {
  return std::string(trim(kernel::read_host_file(directory / name, Bytes::kib(4)).value_or("")));
}

bool fits_link_name(unsigned char c) {
  return std::isalnum(c) != 0 || c >= 0x80 || std::string_view("#+-.:=@_").contains(static_cast<char>(c));
}

// What a device says of itself: a run of spaces, and each other odd character, becomes '_'.
std::string usb_text(const Path& device, const char* name, const char* otherwise) {
  std::string text = attribute(device, name);
  if (text.empty()) text = attribute(device, otherwise);

  text.erase(std::ranges::unique(text, [](char a, char b) { return a == ' ' && b == ' '; }).begin(), text.end());
  std::ranges::replace_if(text, [](unsigned char c) { return !fits_link_name(c); }, '_');
  return text.substr(0, 63);
}

struct UsbNames {
  std::string id, path, interface;
};

// Of the USB interface above `entry` in sysfs, such as .../0000:00:14.0/usb1/1-2/1-2:1.0.
std::optional<UsbNames> usb_names(const std::string& entry) {
  std::error_code failed;
  Path interface = std::filesystem::canonical(entry, failed);
  while (interface.has_relative_path() && attribute(interface, "bInterfaceNumber").empty())
    interface = interface.parent_path();
  if (!interface.has_relative_path()) return std::nullopt;

  const Path device = interface.parent_path();
  UsbNames names{.interface = attribute(interface, "bInterfaceNumber")};
  names.id =
      std::format("usb-{}_{}", usb_text(device, "manufacturer", "idVendor"), usb_text(device, "product", "idProduct"));
  if (const std::string serial = usb_text(device, "serial", "serial"); !serial.empty()) names.id += "_" + serial;

  Path hub = device;
  while (hub.has_relative_path() && !hub.filename().string().starts_with("usb")) hub = hub.parent_path();
  const std::string controller = hub.parent_path().filename(), port = interface.filename();
  names.path = std::format("{}-{}-usb-0:{}", controller.contains(':') ? "pci" : "platform", controller,
                           port.substr(port.find('-') + 1));
  return names;
}

std::string node_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

// The links that follow from what is written on a disk or partition.
DeviceLinks content_links(const std::string& root, const std::string& name) {
  Result<storage::DeviceReader> reader = storage::DeviceReader::open(std::format("{}dev/{}", root, name));
  if (!reader.ok()) return {};

  DeviceLinks links;
  const auto add = [&](std::string_view kind, std::string_view label, const std::string& node) {
    if (!label.empty()) links[std::format("disk/{}/{}", kind, escape_link_name(label))] = node;
  };
  add("by-label", or_default(storage::label_of(*reader)), name);
  add("by-uuid", or_default(storage::uuid_of(*reader)), name);

  const machine::Gpt table = or_default(machine::read_gpt(*reader));
  for (const machine::Partition& partition : table.partitions) {
    const std::string node = std::format("{}{}{}", name, std::isdigit(name.back()) != 0 ? "p" : "", partition.number);
    add("by-partlabel", partition.label, node);
    add("by-partuuid", lower(machine::guid_text(partition.unique)), node);
  }
  return links;
}

void add_hardware_links(const std::string& root, const device::Disk& disk, DeviceLinks& links) {
  std::vector<std::string> names;
  names.reserve(disk.links.size() + 2);
  for (const std::string& link : disk.links) names.push_back(link.substr(std::string_view("/dev/").size()));
  if (const auto usb = usb_names(std::format("{}sys/class/block/{}", root, disk.name))) {
    names.push_back(std::format("disk/by-id/{}-0:0", usb->id));
    names.push_back(std::format("disk/by-path/{}-scsi-0:0:0:0", usb->path));
  }

  for (const std::string& name : names) {
    links.emplace(name, disk.name);
    for (const device::DiskPartition& part : disk.partitions)
      links.emplace(std::format("{}-part{}", name, part.number), node_name(part.path));
  }
}

std::string link_target(const std::string& link, const std::string& node) {
  std::string target;
  for (auto depth = std::ranges::count(link, '/'); depth > 0; --depth) target += "../";
  return target + node;
}

void remove_stale_links(const kernel::Beneath& dev, const std::string& directory, const DeviceLinks& wanted) {
  for (const auto& [name, type] : or_default(dev.list(directory))) {
    const std::string link = std::format("{}/{}", directory, name);
    if (type == kernel::FileType::kDirectory) remove_stale_links(dev, link, wanted);
    if (type != kernel::FileType::kSymlink) continue;

    std::string target(256, '\0');
    target.resize(
        static_cast<size_t>(std::max<ssize_t>(0, ::readlinkat(dev.fd(), link.c_str(), target.data(), target.size()))));
    if (!wanted.contains(link) || target != link_target(link, wanted.at(link))) (void)dev.remove_tree(link);
  }
}

}  // namespace

std::string escape_link_name(std::string_view label) {
  std::string out;
  for (const char c : label) {
    const auto byte = static_cast<unsigned char>(c);
    out += fits_link_name(byte) && !(out.empty() && c == '.') ? std::string(1, c) : std::format("\\x{:02x}", byte);
  }
  return out;
}

DeviceLinks serial_links(const std::string& root) {
  DeviceLinks links;
  for (const std::string& name : or_default(io::list_path(root + "sys/class/tty"))) {
    if (!name.starts_with("ttyUSB") && !name.starts_with("ttyACM")) continue;
    const std::string entry = std::format("{}sys/class/tty/{}", root, name);
    const std::optional<UsbNames> usb = usb_names(entry);
    if (!usb) continue;

    const std::string number = attribute(entry, "device/port_number"), port = number.empty() ? "" : "-port" + number;
    links.emplace(std::format("serial/by-id/{}-if{}{}", usb->id, usb->interface, port), name);
    links.emplace(std::format("serial/by-path/{}{}", usb->path, port), name);
  }
  return links;
}

DeviceLinks virtio_port_links(const std::string& root) {
  DeviceLinks links;
  const Path ports = root + "sys/class/virtio-ports";
  for (const std::string& port : or_default(io::list_path(ports))) {
    if (const std::string name = attribute(ports / port, "name"); !name.empty())
      links["virtio-ports/" + escape_link_name(name)] = port;
  }
  return links;
}

DeviceLinks DiskLinks::look() {
  DeviceLinks links;
  std::vector<std::string> devices = device::enumerate_arrays(root_);
  for (const device::Disk& disk : or_default(device::enumerate_disks(root_))) {
    add_hardware_links(root_, disk, links);
    devices.push_back(disk.path);
    for (const device::DiskPartition& partition : disk.partitions) devices.push_back(partition.path);
  }

  std::map<std::string, DeviceLinks> known = std::exchange(read_, {});
  for (const std::string& path : devices) {
    const std::string name = node_name(path);
    read_[name] = known.contains(name) ? std::move(known[name]) : content_links(root_, name);
    links.insert(read_[name].begin(), read_[name].end());
  }
  return links;
}

std::vector<std::string> DiskLinks::names() const {
  std::vector<std::string> out;
  out.reserve(read_.size());
  for (const auto& [name, links] : read_) out.push_back(name);
  return out;
}

void sync_links(const kernel::Beneath& dev, const std::string& directory, const DeviceLinks& wanted) {
  remove_stale_links(dev, directory, wanted);

  for (const auto& [link, node] : wanted) {
    if (dev.make_directories(link.substr(0, link.rfind('/')), 0755).ok())
      (void)dev.symlink(link_target(link, node), link);
  }
}

}  // namespace steppe::host
