#include "agent/fetch/sparse_map.h"

#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr size_t kLongestNumber = 20;

Error damaged_map() { return {Code::kCorrupt, "the tar archive is damaged: the map of a sparse file is wrong"}; }

}  // namespace

Result<> SparseMap::add_number(std::string_view text) {
  const Result<uint64_t> number = parse_uint(text);
  if (!number.ok()) return damaged_map();
  if (numbers_.size() > 2 * kMaxExtents) return {Code::kInvalid, "a sparse file has more than 262144 extents"};

  numbers_.push_back(*number);
  return {};
}

Result<> SparseMap::add_record(std::string_view key, std::string_view value) {
  if (key == "name") name_ = value;
  if (key == "major") in_content_ = value != "0";
  if (key == "size" || key == "realsize") size_ = parse_uint(value).value_or(UINT64_MAX);
  if ((key != "map" && key != "offset" && key != "numbytes") || value.empty()) return {};

  for (const std::string_view number : split(value, ',')) STEPPE_TRY_VOID(add_number(number));
  return {};
}

Result<> SparseMap::add_block(std::string_view block) {
  for (size_t at = 0; at < block.size() && needs_block(); ++at) {
    if (line_.size() > kLongestNumber) return damaged_map();
    if (block[at] != '\n') {
      line_ += block[at];
      continue;
    }

    STEPPE_TRY_VOID(add_number(line_));
    line_.clear();
  }
  return {};
}

Result<std::vector<SparseMap::Extent>> SparseMap::extents(uint64_t stored) const {
  std::vector<Extent> out;
  uint64_t end = 0, total = 0;
  for (size_t i = in_content_ ? 1 : 0; i < numbers_.size(); i += 2) {
    if (i + 1 == numbers_.size()) return damaged_map();
    const Extent extent{numbers_[i], numbers_[i + 1]};
    if (extent.offset < end || extent.offset > size_ || extent.size > size_ - extent.offset) return damaged_map();

    end = extent.offset + extent.size;
    total += extent.size;
    out.push_back(extent);
  }

  if (total != stored) return damaged_map();
  return out;
}

}  // namespace steppe::client
