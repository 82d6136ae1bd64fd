#include "init/machine/desktop_text.h"

#include "init/base/text.h"
#include "init/hcl/parser.h"

namespace steppe::machine {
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

std::string with_straight_quotes(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const bool curly = text.starts_with("“") || text.starts_with("”") || text.starts_with("„");
    out += curly ? '"' : text.front();
    text.remove_prefix(curly ? 3 : 1);
  }
  return out;
}

bool parses_as_hcl(const std::string& text) {
  const hcl::Source source{"", text};
  hcl::Diagnostics diagnostics;
  (void)hcl::parse_body(source, diagnostics);
  return !diagnostics.has_errors();
}

}  // namespace

std::string from_desktop_editor(std::string text) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) text = from_utf16(text);
  if (!is_utf8(text)) return text;

  std::string plain = text.substr(text.starts_with("\xef\xbb\xbf") ? 3 : 0);
  std::string straight = with_straight_quotes(plain);
  if (straight == text || parses_as_hcl(text)) return text;
  if (parses_as_hcl(plain)) return plain;
  return straight;
}

}  // namespace steppe::machine
