#include "init/base/saved_text.h"

#include <cstdint>

namespace steppe {
namespace {

void append_code_point(std::string& out, uint32_t point) {
  constexpr uint32_t kFirstByte[] = {0x00, 0xc0, 0xe0, 0xf0};
  const int more = (point >= 0x80 ? 1 : 0) + (point >= 0x800 ? 1 : 0) + (point >= 0x10000 ? 1 : 0);

  out += static_cast<char>(kFirstByte[more] | point >> (6 * more));
  for (int i = more - 1; i >= 0; --i) out += static_cast<char>(0x80 | (point >> (6 * i) & 0x3f));
}

// A surrogate without its partner becomes invalid UTF-8, which the reader of configurations reports.
std::string from_utf16(std::string_view bytes) {
  const size_t high = bytes[0] == '\xfe' ? 0 : 1;
  const auto unit = [&](size_t at) -> uint32_t {
    return static_cast<uint8_t>(bytes[at + high]) << 8 | static_cast<uint8_t>(bytes[at + 1 - high]);
  };

  std::string out;
  for (size_t at = 2; at + 1 < bytes.size(); at += 2) {
    uint32_t point = unit(at);
    if ((point & 0xfc00) == 0xd800 && at + 3 < bytes.size() && (unit(at + 2) & 0xfc00) == 0xdc00) {
      at += 2;
      point = 0x10000 + ((point & 0x3ff) << 10 | (unit(at) & 0x3ff));
    }
    append_code_point(out, point);
  }
  return out;
}

}  // namespace

std::string as_plain_utf8(std::string_view saved) {
  if (saved.starts_with("\xff\xfe") || saved.starts_with("\xfe\xff")) return from_utf16(saved);
  return std::string(saved.substr(saved.starts_with("\xef\xbb\xbf") ? 3 : 0));
}

}  // namespace steppe
