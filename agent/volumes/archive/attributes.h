#pragma once

#include <map>
#include <string>

#include "init/sys/kernel/beneath.h"

namespace steppe::volumes {

// In a volume's top directory while an import runs.
inline constexpr std::string_view kStaging = ".steppe-import";
inline constexpr size_t kMostFiles = 2'000'000;

// Whether a name in the top directory is the volume's data.
inline bool is_volume_data(std::string_view name) { return name != kStaging && name != "lost+found"; }

// What travels with a file beside its content. That includes all extended attributes but those that belong to the node
// or its file system, such as SELinux labels.
struct Attributes {
  kernel::FileInfo info;  // its type, mode, owner and modification time count
  std::map<std::string, std::string> extended = {};
};

// Both block, and follow no link. "." is the directory itself.
Result<Attributes> read_attributes(const kernel::Beneath& tree, const std::string& path);
Result<> write_attributes(const kernel::Beneath& tree, const std::string& path, const Attributes& attributes);

// These block too.
Result<> make_hard_link(const kernel::Beneath& tree, const std::string& existing, const std::string& path);
Result<> make_fifo(const kernel::Beneath& tree, const std::string& path);

}  // namespace steppe::volumes
