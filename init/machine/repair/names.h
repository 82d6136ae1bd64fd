#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/beneath.h"

// A damaged directory loses the names of what was in it. e2fsck and xfs_repair then put those files into lost+found, by
// their inode numbers, where no job finds its volume. So a machine notes the names near the top of its partitions while
// they are sound, and gives them back after a repair.
namespace steppe::repair {

// Below /state, followed by "state" or "data".
inline constexpr std::string_view kNamesPrefix = "log/names-";
inline constexpr size_t kMostNames = 2000, kDeepestName = 4;

struct Name {
  uint64_t inode = 0;
  uint64_t born_ns = 0;  // tells the file from a later one with the same inode number
  uint32_t mode = 0, uid = 0, gid = 0;  // for a directory that has to be made again
  std::string path;
  bool operator==(const Name&) const = default;
};

// Returns the names of one file system, a directory before what is in it. It leaves out `skipped` at the top.
// Gives kCorrupt if the file system has met damage, because the names from before are then the ones to keep. Blocks.
Result<std::vector<Name>> collect_names(const kernel::Beneath& top, std::string_view skipped = "");

// These are pure. Another format gives no names.
std::string write_names(const std::vector<Name>& names);
std::vector<Name> read_names(std::string_view text);

// Returns what lost+found holds. Blocks.
std::vector<std::string> list_lost_and_found(const kernel::Beneath& top);
// Moves what lost+found holds to its former name, where that is free. A directory that the repair has removed is made
// again, if something belongs into it. Returns those names. Blocks.
std::vector<std::string> restore_names(const kernel::Beneath& top, const std::vector<Name>& names);

}  // namespace steppe::repair
