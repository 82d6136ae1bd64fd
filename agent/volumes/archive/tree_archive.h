#pragma once

#include <deque>
#include <string>

#include "init/sys/kernel/beneath.h"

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
  struct Entry {
    std::string path;
    uint64_t start = 0, content_size = 0;
    int64_t changed_ns = 0;
    size_t first_name = 0;  // the entry that this one is a hard link to; 0: none
  };

  Result<std::string> header_of(const kernel::Beneath& tree, const Entry& entry) const;
  Result<> append_part(const kernel::Beneath& tree, const Entry& entry, uint64_t from, uint64_t to,
                       std::string& out) const;

  std::string directory_, version_;
  std::deque<Entry> entries_;
  uint64_t size_ = 0;
};

Error volume_changed();

}  // namespace steppe::volumes
