#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "init/sys/kernel/beneath.h"

// Puts the cache's files into another directory. No link is followed, and all calls block.
namespace steppe::client {

// Calls `visit` for each directory of `tree`, after its parent. The path of the top is "". `visit` may remove files.
using DirectoryVisitor = std::function<Result<>(const std::string& path, const kernel::Beneath& directory,
                                                const std::vector<kernel::DirectoryEntry>& entries)>;
Result<> for_each_directory(const kernel::Beneath& tree, const DirectoryVisitor& visit);

// Replaces `name` by a copy with the same mode and owner. It shares its blocks where the file system can do that.
// A failure leaves no file.
Result<> copy_file(const kernel::Fd& from, const kernel::Beneath& into, const std::string& name,
                   const std::stop_token& stop);
// Replaces `name` by a hard link, or by a copy if `from` is on another file system.
Result<> link_file(const kernel::Fd& from, const kernel::Beneath& into, const std::string& name,
                   const std::stop_token& stop);

// Both merge directories of one name. A failure of copy_tree() removes the top's entries that it has added.
enum class ExistingFiles : uint8_t { kReplace, kKeep };
Result<> copy_tree(const kernel::Beneath& from, const kernel::Beneath& into, ExistingFiles existing,
                   const std::stop_token& stop);
// It also removes the files of `upper` that would hide the links in an overlay.
Result<> link_tree(const kernel::Beneath& from, const kernel::Beneath& lower, const kernel::Beneath& upper,
                   const std::stop_token& stop);

}  // namespace steppe::client
