#pragma once

#include <deque>
#include <string>

#include "agent/volumes/archive/listing.h"

namespace steppe::volumes {

// A directory as a pax archive that is never stored: only where each file's entry begins is remembered. Equal trees
// give equal bytes on any node, so a transfer resumes at any offset and digests compare two copies. Sockets are left
// out. Immutable; all calls block.
class TreeArchive {
 public:
  // kUnsupported for a device file, kExhausted above kMostFiles.
  static Result<TreeArchive> scan(const std::string& directory);

  uint64_t size() const { return size_; }
  // 64 hex digits that change when any file does.
  const std::string& version() const { return version_; }

  // Ranges are cut at the archive's end. kExists: a file has changed since the scan.
  Result<std::string> read(uint64_t offset, uint64_t length) const;
  Result<std::string> sha256(uint64_t offset, uint64_t length) const;
  Result<> check_unchanged() const;

 private:
  Result<> append_part(const kernel::Beneath& tree, const ListedFile& entry, uint64_t from, uint64_t to,
                       std::string& out) const;

  std::string directory_, version_;
  Listing listing_;
  std::deque<uint64_t> starts_;  // There is one for each file.
  uint64_t size_ = 0;
};

}  // namespace steppe::volumes
