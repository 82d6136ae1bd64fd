#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::client {

// Where the stored bytes of a sparse file in a pax archive belong (GNU tar's manual, "Sparse Formats"). Versions 0.0 and
// 0.1 have the map in pax records, and 1.0 in the first blocks of the content. Pure.
class SparseMap {
 public:
  struct Extent {
    uint64_t offset = 0, size = 0;
  };
  static constexpr size_t kMaxExtents = 1 << 18;

  // A pax record, without the "GNU.sparse." of its key.
  Result<> add_record(std::string_view key, std::string_view value);
  bool needs_block() const { return in_content_ && (numbers_.empty() || (numbers_.size() - 1) / 2 < numbers_.front()); }
  Result<> add_block(std::string_view block);

  const std::string& name() const { return name_; }  // empty: the header's
  uint64_t size() const { return size_; }  // with the holes
  // Ascending, within size(), and `stored` bytes together; kCorrupt otherwise.
  Result<std::vector<Extent>> extents(uint64_t stored) const;

 private:
  Result<> add_number(std::string_view text);

  std::string name_, line_;
  uint64_t size_ = 0;
  bool in_content_ = false;
  std::vector<uint64_t> numbers_;  // offsets and sizes in turn; in the content, their count comes first
};

}  // namespace steppe::client
