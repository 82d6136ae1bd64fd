#include "agent/config/node_mount.h"

#include <algorithm>

namespace steppe::config {

std::string fault_of_mount(const Client& client, const std::string& name, const NodeMount& mount) {
  const auto plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_'; };
  if (name.empty() || !std::ranges::all_of(name, plain)) return "its name has letters, digits, - and _ alone";
  if (client.host_volumes.contains(name)) return "a host_volume has the same name";
  const bool share = !mount.nfs.empty() || !mount.smb.empty();
  const auto given = std::ranges::count_if(std::array{&mount.device, &mount.serial, &mount.nfs, &mount.smb},
                                           [](const std::string* text) { return !text->empty(); });
  if (given > 1 || (given == 0 && mount.label.empty()) || (share && !mount.label.empty()))
    return "it needs one of label, serial, device, nfs and smb";
  if (!mount.device.empty() && !mount.device.starts_with("/dev/")) return "device is a path below /dev";
  if (mount.format && (share || given == 0))
    return "format needs the serial or the device of a disk: a blank one has no label";
  if (mount.format && mount.read_only) return "format and read_only exclude each other";
  if (given == 1 && !mount.label.empty() && (!mount.format || mount.label.size() > 16))
    return "beside serial or device, label names the file system that format makes, in at most 16 bytes";
  if (!mount.nfs.empty() && (!mount.nfs.contains(":/") || mount.nfs.starts_with(':'))) return "nfs is \"host:/export\"";
  if (!mount.smb.empty() && (!mount.smb.starts_with("//") || mount.smb.find('/', 3) == std::string::npos))
    return "smb is \"//host/share\"";
  if (mount.smb.empty() && (!mount.username.empty() || !mount.password.empty()))
    return "username and password are for smb";
  if (mount.username.contains(',') || (mount.username.empty() && !mount.password.empty()))
    return "a password needs a username, which has no comma";
  const std::string& path = mount.path;
  if (!path.empty() && (!path.starts_with('/') || path.ends_with('/') || path.contains("//") ||
                        (path + "/").contains("/../") || (path + "/").contains("/./")))
    return "path is absolute and plain, such as \"/home\"";
  for (const auto& [other_name, other] : client.mounts) {
    if (other_name != name && !other.path.empty() && (path + "/").starts_with(other.path + "/"))
      return "its path lies in that of mount \"" + other_name + "\"";
  }
  return {};
}

}  // namespace steppe::config
