#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

// What udev does to the nodes of /dev. devtmpfs makes them for root alone, and only once their module is loaded.
namespace steppe::host {

// A character device whose module the kernel loads when the node is first opened.
struct StaticNode {
  std::string path;  // below /dev
  uint32_t major_number = 0, minor_number = 0;
  bool operator==(const StaticNode&) const = default;
};
// From a modules.index (init/boot/module_index.h), as depmod makes modules.devname: of each module with the aliases
// "devname:PATH" and "char-major-MAJOR-MINOR". Pure.
std::vector<StaticNode> static_nodes(std::string_view index);
void make_static_nodes(const kernel::Beneath& dev, const std::vector<StaticNode>& nodes);

struct NodeAccess {
  uint32_t group = 0, mode = 0660;
  bool operator==(const NodeAccess&) const = default;
};
// Debian's group and mode for the node at `path` below /dev; nullopt: it is root's alone. Pure.
std::optional<NodeAccess> node_access(std::string_view path, kernel::FileType type);
// Gives them to every node that still is as the kernel made it.
void set_node_access(const kernel::Beneath& dev, const std::string& directory = "");

}  // namespace steppe::host
