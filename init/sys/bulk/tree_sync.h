#pragma once

#include <string>
#include <vector>

#include "init/sys/kernel/beneath.h"

// Makes one tree durable without writing what others have left unsynced on its file system.
//
// An fsync for each file would flush the disk's cache each time. ext4's journal and XFS's log hold all metadata in
// order, so it is enough to write the files' data, and then to commit once. Other file systems, and ext4 without a
// journal, get syncfs(2). The calls block.
namespace steppe::bulk {

// After it, all below `tree` survives a power cut. Mounts below it are left out.
Result<> sync_tree(const kernel::Beneath& tree);
// The same if the content of all regular files but these is on the disk already.
Result<> sync_files(const kernel::Beneath& tree, const std::vector<std::string>& paths);
// The same for names and attributes, anywhere on the tree's file system, and not for the content of files.
Result<> sync_names(const kernel::Beneath& tree);

struct WrittenTree {
  uint64_t steps = 0;  // entries and pieces of files that were visited
  bool is_whole = true;  // false: an entry could not be opened
};
// Writes the files' data through the pacer, and waits for it. Another process may be filling the tree.
Result<WrittenTree> write_out_tree(const kernel::Beneath& tree);

}  // namespace steppe::bulk
