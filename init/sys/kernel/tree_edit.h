#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/sys/kernel/beneath.h"

// Changes to a tree that somebody else also keeps files in. None of them deletes what it was not told to. All block.
namespace steppe::kernel {

// Removes a file, a link or an empty directory. Absent is fine. kExists: it is a directory that holds files.
Result<> remove_entry(const Beneath& tree, std::string_view path);

// Moves everything in `from` into `into`, on the same file system. Directories of one name are merged, and files of
// one name are replaced. kExists: a file would replace a directory that holds files.
Result<> merge_tree(const Beneath& from, const Beneath& into);

// The paths of all that is in `tree`, each directory after its content. kExhausted past `limit` entries.
Result<std::vector<std::string>> list_tree(const Beneath& tree, size_t limit);

// Detaches every mount at or below `path`, and returns their mount points. The mounts that they were bound from stay,
// with all below them. No file server is asked.
Result<std::vector<std::string>> detach_mounts(const Beneath& tree, std::string_view path);

}  // namespace steppe::kernel
