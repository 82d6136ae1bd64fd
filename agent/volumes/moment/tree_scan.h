#pragma once

#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

// Lists a tree with enough about each file to tell later whether it has changed. The calls block.
namespace steppe::volumes {

// Any write, also the first one through a mapping of a clean page, moves `changed_ns`. tree_clone.h says when equal
// stamps prove equal content.
struct FileStamp {
  uint64_t device = 0, inode = 0, size = 0;
  int64_t changed_ns = 0;
  uint32_t type = 0;  // the S_IFMT bits
  friend bool operator==(const FileStamp&, const FileStamp&) = default;
};

struct ScannedFile {
  std::string path;
  FileStamp stamp;
  std::string first_name = {};  // of a hard link
};

struct TreeScan {
  std::vector<ScannedFile> files;  // in the order of a kernel::TreeWalk; the first is "."
  uint64_t disk_bytes = 0;
};

// Leaves out sockets, and files that vanish meanwhile. kUnsupported for a device file, or above kMostFiles.
Result<TreeScan> scan_tree(const kernel::Beneath& tree);

}  // namespace steppe::volumes
