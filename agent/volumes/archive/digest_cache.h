#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "agent/volumes/archive/listing.h"
#include "init/sys/kernel/fd.h"

// Remembers block digests from one pass of the mirror to the next, for trees that only the agent writes, and never
// through a mapping. A range is read again unless all of this holds:
//
//   condition                                               otherwise
//   the file has the same inode, size and change time       it was written or replaced
//   that time was already past when the range was read      a later write could fall into the same tick of the clock
//   the file is on the local file system of the cache       its times may follow another clock
//   the digests have been used fewer than 512-1023 times    damage on the disk would stay for ever
//
// What is known of a file of one block is in memory, so that a pass does not open it. The digests of larger files are in a
// file, and only this object knows where. So none outlasts the agent, or a power cut that has lost some writes. Losing or damaging that file costs only reads. The calls block. One thread at a time.
namespace steppe::volumes {

class DigestCache {
 public:
  explicit DigestCache(std::string path) : path_(std::move(path)) {}

  // What earlier passes have found of a file of one block, which has not changed since.
  struct SmallFile {
    std::optional<std::array<char, 32>> digest = {};
    bool has_no_attributes = false;  // extended ones
    bool is_synced = false;  // A pass that has met it has ended, and a target syncs before that.

    std::string_view digest_text() const { return digest ? std::string_view(digest->data(), digest->size()) : ""; }
    void set_digest(std::string_view text);
  };

  void begin_pass();
  // Returns null for a file that cannot be remembered. The result lasts until end_pass().
  SmallFile* small_file(const ListedFile& file);
  // Returns what block_digests() would.
  Result<std::string> digests(const kernel::Fd& file, uint64_t offset, uint64_t length);
  // Forgets what neither this pass nor the one before has used. A standby's two trees take turns.
  void end_pass();

  uint64_t read_bytes() const { return read_bytes_; }  // of files, in this pass

 private:
  struct Range {
    uint64_t inode = 0, offset = 0, length = 0;
    friend auto operator<=>(const Range&, const Range&) = default;
  };
  struct Entry {
    int64_t changed_ns = 0, file_size = 0;
    uint64_t position = 0, checksum = 0, last_pass = 0;
    uint32_t size = 0, uses_left = 0;
  };

  struct SmallEntry {
    SmallFile file;
    int64_t changed_ns = 0;
    uint64_t size = 0, last_pass = 0, last_start = 0;
    uint32_t uses_left = 0;
  };

  uint32_t next_uses();
  std::optional<std::string> load(const Entry& entry) const;
  void store(const std::string& digests, Entry& entry);

  const std::string path_;  // No descriptor is kept, because it would keep the disk from being unmounted.
  std::map<Range, Entry> entries_;
  std::unordered_map<uint64_t, SmallEntry> small_files_;  // by inode
  std::map<uint32_t, std::vector<uint64_t>> free_positions_;  // by size
  uint64_t end_ = 0, passes_ = 0, pass_starts_ = 0, stores_ = 0, read_bytes_ = 0;
  std::optional<uint64_t> device_;  // absent while the cache cannot be used
  int64_t began_ns_ = 0;  // by the file system's clock
};

}  // namespace steppe::volumes
