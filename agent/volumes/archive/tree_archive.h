#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "agent/volumes/archive/holes.h"
#include "agent/volumes/archive/listing.h"

namespace steppe::volumes {

enum class Holes : uint8_t { kSkipped, kAsZeros };

// A directory as a pax archive that is never stored: only where each file's entry begins is remembered. Equal trees
// give equal bytes on any node, so a transfer resumes at any offset and digests compare two copies. Sockets are left
// out. Immutable; all calls block.
class TreeArchive {
 public:
  // kUnsupported for a device file, kExhausted above kMostFiles.
  // With Holes::kSkipped, files with large holes are stored as sparse ones, and equal trees may give different bytes.
  static Result<TreeArchive> scan(const std::string& directory, Holes holes = Holes::kAsZeros);

  uint64_t size() const { return size_; }
  // 64 hex digits that change when any file does.
  const std::string& version() const { return version_; }

  // Ranges are cut at the archive's end. kExists: a file has changed since the scan.
  Result<std::string> read(uint64_t offset, uint64_t length) const;
  Result<std::string> sha256(uint64_t offset, uint64_t length) const;
  Result<> check_unchanged() const;

 private:
  struct SparseFile {
    std::vector<DataRange> ranges = {};
    std::vector<uint64_t> starts = {};  // Each range has one, which counts from the end of the map.
    std::string map = {};
    uint64_t stored = 0;  // These are the bytes of all ranges.
  };

  Result<> find_holes(const kernel::Beneath& tree, size_t index);
  // Returns all that comes before the file's content.
  Result<std::string> header_of(StatusReader& files, size_t index) const;
  uint64_t stored_size(size_t index) const;
  // Returns the part of the file that is stored in one piece from this offset of its stored content on.
  DataRange range_at(size_t index, uint64_t offset) const;
  Result<> append_part(StatusReader& files, size_t index, uint64_t from, uint64_t to, std::string& out) const;

  std::map<size_t, SparseFile> sparse_;  // The key is the file's index in the listing.
  std::vector<bool> has_extended_attributes_;  // by that index
  std::string directory_, version_;
  Listing listing_;
  std::deque<uint64_t> starts_;  // There is one for each file.
  uint64_t size_ = 0;
};

}  // namespace steppe::volumes
