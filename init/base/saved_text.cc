#include "init/base/saved_text.h"

#include <cstdint>
#include <utility>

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

// The last three are a no-break space, a zero-width space and a byte order mark.
constexpr std::string_view kTokenSpaces[] = {" ", "\t", "\r", "\n", "\xc2\xa0", "\xe2\x80\x8b", "\xef\xbb\xbf"};
constexpr std::pair<std::string_view, std::string_view> kTokenQuotes[] = {
    {"\"", "\""}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"‘", "’"}};

std::string_view without_outer_layer(std::string_view text) {
  for (const std::string_view space : kTokenSpaces) {
    if (text.starts_with(space)) return text.substr(space.size());
    if (text.ends_with(space)) return text.substr(0, text.size() - space.size());
  }
  for (const auto& [open, close] : kTokenQuotes) {
    if (text.starts_with(open) && text.substr(open.size()).ends_with(close))
      return text.substr(open.size(), text.size() - open.size() - close.size());
  }
  return text;
}

}  // namespace

bool is_utf16(std::string_view saved) { return saved.starts_with("\xff\xfe") || saved.starts_with("\xfe\xff"); }

std::string bare_token(std::string_view pasted) {
  // A shell's $(cat FILE) drops the zero bytes of UTF-16, and leaves ASCII behind the mark.
  if (is_utf16(pasted) && !pasted.contains('\0')) pasted.remove_prefix(2);

  const std::string plain = as_plain_utf8(pasted);
  std::string_view text = plain;
  for (size_t before = 0; std::exchange(before, text.size()) != text.size();) text = without_outer_layer(text);
  return std::string(text);
}

std::string unwrapped_token(std::string_view pasted) {
  const std::string bare = bare_token(pasted);
  std::string out;
  for (const char byte : bare) {
    out += byte;
    for (const std::string_view space : kTokenSpaces) {
      if (out.ends_with(space)) out.resize(out.size() - space.size());
    }
  }
  return out;
}

std::string as_plain_utf8(std::string_view saved) {
  if (is_utf16(saved)) return from_utf16(saved);
  return std::string(saved.substr(saved.starts_with("\xef\xbb\xbf") ? 3 : 0));
}

}  // namespace steppe
