#pragma once

#include <functional>
#include <optional>
#include <set>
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
  int64_t modified_ns = 0;
  uint64_t links = 1;  // counts names outside the tree too
};

// A part of a tree. Its paths need not exist.
struct ScanScope {
  std::set<std::string> files = {"."};  // a directory is here without its content
  std::set<std::string> subtrees = {};  // never has "."

  bool in_subtree(std::string path) const;
  bool covers(const std::string& path) const { return files.contains(path) || in_subtree(path); }
};

struct TreeScan {
  std::vector<ScannedFile> files;  // in the order of a kernel::TreeWalk; the first is "."
  uint64_t disk_bytes = 0;
  std::optional<ScanScope> scope = {};  // absent for the whole tree
  std::vector<std::string> skipped = {};  // the first few device files
};

// Returns "." for a name in the top directory.
std::string directory_of(const std::string& path);

// Leaves out sockets, device files, and files that vanish meanwhile. kUnsupported above kMostFiles.
Result<TreeScan> scan_tree(const kernel::Beneath& tree);
// The same, and calls `visit` for each file. A directory is stamped and listed after that call.
using ScanVisitor = std::function<void(const ScannedFile& file, const kernel::Fd& opened)>;
Result<TreeScan> scan_and_visit(const kernel::Beneath& tree, const ScanVisitor& visit);
// A hard link gets its right first name only if the scope has all names of that file.
Result<TreeScan> scan_part(const kernel::Beneath& tree, const ScanScope& scope);

}  // namespace steppe::volumes
