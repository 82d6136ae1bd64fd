#pragma once

#include <map>
#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

// The stable names of devices, as udev makes them. `root` is "/" but in tests. All calls block.
namespace steppe::host {

using DeviceLinks = std::map<std::string, std::string>;  // "serial/by-id/usb-…" -> "ttyUSB0", both below /dev

// serial/by-id and serial/by-path, from sysfs alone.
DeviceLinks serial_links(const std::string& root);
// virtio-ports/NAME.
DeviceLinks virtio_port_links(const std::string& root);

// disk/by-id, by-path, by-label, by-uuid, by-partlabel and by-partuuid. A device is read once, so that disks can sleep.
class DiskLinks {
 public:
  explicit DiskLinks(std::string root) : root_(std::move(root)) {}

  DeviceLinks look();
  void forget(const std::string& name) { read_.erase(name); }  // "sda1" has changed
  std::vector<std::string> names() const;  // of the devices that the last look found

 private:
  std::string root_;
  std::map<std::string, DeviceLinks> read_;
};

// A label as a file's name: "my photos" is "my\x20photos". Pure.
std::string escape_link_name(std::string_view label);

// Makes the links below `directory` of /dev exactly those of `wanted`.
void sync_links(const kernel::Beneath& dev, const std::string& directory, const DeviceLinks& wanted);

}  // namespace steppe::host
