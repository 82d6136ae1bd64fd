#pragma once

#include <filesystem>
#include <optional>

#include "agent/volumes/seeds/access_list.h"
#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

namespace steppe::cli {

// Where the files of an upload may come from. Without a folder they may come from anywhere.
struct UploadBounds {
  std::optional<std::filesystem::path> folder;  // without links
  std::filesystem::path withheld = {};  // a file that no folder brings along

  // Returns the path without links. kDenied if that lies outside, and kNotFound if there is nothing.
  Result<std::filesystem::path> resolve(const std::filesystem::path& path) const;
};

// Writes a tar archive of a folder's content, and returns the owners and modes in it. The same names and bytes always give
// the same archive: it is sorted, and has no times, no owners, and of a mode only whether the file may be executed.
// A relative link within the folder stays a link. Any other is replaced by what it leads to. `.git` is left out. Blocks.
Result<seeds::AccessList> write_folder_archive(const std::filesystem::path& folder, const UploadBounds& bounds,
                                               const kernel::Fd& into);

}  // namespace steppe::cli
