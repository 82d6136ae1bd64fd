#include "init/machine/host/device_nodes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <format>
#include <map>

#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::host {
namespace {

// The groups of image/steppe.hcl. Debian numbers the last three at installation; these are the usual results.
constexpr uint32_t kDisk = 6, kLp = 7, kDialout = 20, kCdrom = 24, kAudio = 29, kVideo = 44;
constexpr uint32_t kRender = 992, kKvm = 993, kInput = 996;

constexpr std::pair<std::string_view, NodeAccess> kCharacterDevices[] = {
    {"ttyS*", {kDialout}},   {"ttyUSB*", {kDialout}},     {"ttyACM*", {kDialout}},    {"ttyAMA*", {kDialout}},
    {"rfcomm*", {kDialout}}, {"i2c-*", {kDialout}},       {"spidev*", {kDialout}},    {"gpiochip*", {kDialout}},
    {"dri/card*", {kVideo}}, {"video*", {kVideo}},        {"media*", {kVideo}},       {"dvb/*", {kVideo}},
    {"fb*", {kVideo}},       {"dri/renderD*", {kRender}}, {"kfd", {kRender}},         {"accel/*", {kRender}},
    {"kvm", {kKvm}},         {"vhost-*", {kKvm}},         {"input/*", {kInput}},      {"snd/*", {kAudio}},
    {"usb/lp*", {kLp}},      {"loop-control", {kDisk}},   {"btrfs-control", {kDisk}}, {"sg*", {kDisk}},
    {"net/tun", {0, 0666}},  {"fuse", {0, 0666}},         {"vsock", {0, 0666}},       {"bus/usb/*", {0, 0664}},
    {"rfkill", {0, 0664}},
};

// The rest of each alias that begins with `prefix`, by module.
std::multimap<std::string_view, std::string_view> aliases_like(std::string_view index, std::string_view prefix) {
  std::multimap<std::string_view, std::string_view> out;
  const std::string start = std::format("\nalias {}", prefix);

  // They are sorted, so the lines follow one another.
  index.remove_prefix(std::min(index.find(start), index.size()));
  while (index.starts_with(start)) {
    index.remove_prefix(start.size());
    const std::string_view line = index.substr(0, index.find('\n'));
    if (const auto words = split(line, ' '); words.size() == 2) out.emplace(words[1], words[0]);
    index.remove_prefix(line.size());
  }
  return out;
}

}  // namespace

std::vector<StaticNode> static_nodes(std::string_view index) {
  const auto names = aliases_like(index, "devname:");
  std::vector<StaticNode> out;
  for (const auto& [module, numbers] : aliases_like(index, "char-major-")) {
    const std::vector<std::string_view> parts = split(numbers, '-');
    const Result<uint64_t> major_number = parse_uint(parts.front()), minor_number = parse_uint(parts.back());
    const auto name = names.find(module);
    if (name == names.end() || parts.size() != 2 || !major_number.ok() || !minor_number.ok()) continue;

    out.push_back(
        {std::string(name->second), static_cast<uint32_t>(*major_number), static_cast<uint32_t>(*minor_number)});
  }
  return out;
}

void make_static_nodes(const kernel::Beneath& dev, const std::vector<StaticNode>& nodes) {
  for (const StaticNode& node : nodes) {
    if (node.path.contains('/')) (void)dev.make_directories(node.path.substr(0, node.path.rfind('/')), 0755);
    (void)::mknodat(dev.fd(), node.path.c_str(), S_IFCHR | 0600, makedev(node.major_number, node.minor_number));
  }
}

std::optional<NodeAccess> node_access(std::string_view path, kernel::FileType type) {
  if (type == kernel::FileType::kBlockDevice) return NodeAccess{path.starts_with("sr") ? kCdrom : kDisk};
  if (type != kernel::FileType::kCharDevice) return std::nullopt;

  for (const auto& [pattern, access] : kCharacterDevices) {
    if (glob_match(pattern, path)) return access;
  }
  return std::nullopt;
}

void set_node_access(const kernel::Beneath& dev, const std::string& directory) {
  for (const auto& [name, type] : or_default(dev.list(directory))) {
    const std::string path = directory.empty() ? name : std::format("{}/{}", directory, name);
    if (path == "pts" || path == "shm" || path == "mqueue" || path == "hugepages") continue;
    if (type == kernel::FileType::kDirectory) set_node_access(dev, path);

    const std::optional<NodeAccess> access = node_access(path, type);
    if (!access) continue;
    const Result<kernel::FileInfo> now = dev.stat(path);
    if (!now.ok() || now->uid != 0 || now->gid != 0 || now->mode != 0600) continue;

    if (dev.change_owner(path, 0, access->group).ok()) (void)::fchmodat(dev.fd(), path.c_str(), access->mode, 0);
  }
}

}  // namespace steppe::host
