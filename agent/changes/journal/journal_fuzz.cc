#include <cstddef>
#include <cstdint>
#include <string_view>

#include "agent/changes/journal/search.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe::changes;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto name = SegmentName::parse(bytes)) STEPPE_ASSERT(SegmentName::parse(name->text()).has_value());

  const std::string_view whole = whole_lines(bytes);
  STEPPE_ASSERT(whole_lines(whole) == whole);
  STEPPE_ASSERT(bytes.starts_with(first_piece(bytes)));
  (void)newest_time(bytes);
  STEPPE_ASSERT(search_lines(bytes, {.object = "a", .limit = 3}).size() <= 3);
  return 0;
}
