#pragma once

#include <array>
#include <map>
#include <string>

#include "agent/changes/journal/segment.h"
#include "init/base/rng.h"
#include "init/io/disk.h"
#include "init/io/wait.h"

namespace steppe::changes {

// The segments on one server's disk. All that it lists is synced. Loop thread only.
class Journal {
 public:
  struct Segment {
    SegmentName name;
    uint64_t size = 0;
    int64_t newest = 0;    // the time of its last record
    uint64_t version = 0;  // at which it last grew
  };
  using Segments = std::map<std::string, Segment>;  // by file name

  // `loop` and `directory` outlive it.
  Journal(io::Loop& loop, io::Directory& directory, Rng& rng)
      : loop_(loop), directory_(directory), origin_(rng.next()) {}

  // Finds the segments, and cuts off what a power cut has torn. Must succeed once before the calls below.
  io::Task<Result<>> open();

  // Appends whole lines, at most a piece, to this start's segment of the shelf. After an error it may be repeated.
  io::Task<Result<>> append(Shelf shelf, std::string_view lines);
  // Appends a piece of another segment. Does nothing unless the copy here ends at `offset`.
  io::Task<Result<>> append_copy(const std::string& name, uint64_t offset, std::string_view piece);
  // Whether another server's segment would be kept, and has more than the copy here.
  bool lacks(const std::string& name, uint64_t size, int64_t newest) const;

  // At most `limit` bytes. Empty if the segment has gone.
  io::Task<Result<std::string>> read(std::string name, uint64_t offset, size_t limit);
  // Removes the segments that are too old, and the oldest of each shelf that is too full.
  io::Task<Result<>> trim();

  const Segments& segments() const { return segments_; }
  uint64_t size_of(const std::string& name) const;
  uint64_t origin() const { return origin_; }
  uint64_t version() const { return version_; }
  io::Event& grown() { return grown_; }

 private:
  io::Task<Result<>> recover(const std::string& file_name, SegmentName name);
  io::Task<Result<>> write(const std::string& file_name, SegmentName name, std::string_view piece);
  int64_t oldest_kept(Shelf shelf) const;

  io::Loop& loop_;
  io::Directory& directory_;
  const uint64_t origin_;
  Segments segments_;
  std::array<std::optional<SegmentName>, kShelves.size()> own_;
  std::array<int64_t, kShelves.size()> displaced_{};  // the newest time in a segment that was removed for room
  uint64_t version_ = 0;
  io::Permits writing_{loop_, 1};
  io::Event grown_{loop_};
};

}  // namespace steppe::changes
