#include "agent/lib/gotemplate/runes.h"

#include <algorithm>
#include <format>

namespace steppe::gotemplate {
namespace {

// Controls, separators other than the space, format characters and what is assigned to nobody: the ranges that occur.
bool is_printable(uint32_t rune) {
  struct Range {
    uint32_t first, last;
  };
  static constexpr Range kNot[] = {
      {0, 0x1f},        {0x7f, 0xa0},     {0xad, 0xad},     {0x600, 0x605},   {0x61c, 0x61c},     {0x6dd, 0x6dd},
      {0x1680, 0x1680}, {0x180e, 0x180e}, {0x2000, 0x200f}, {0x2028, 0x202f}, {0x205f, 0x206f},   {0x3000, 0x3000},
      {0xd800, 0xf8ff}, {0xfeff, 0xfeff}, {0xfff0, 0xfffb}, {0xfffe, 0xffff}, {0xe0000, 0x10ffff}};
  return std::ranges::none_of(kNot, [&](const Range& range) { return rune >= range.first && rune <= range.last; });
}

void append_escaped(std::string& out, uint32_t rune, char mark, Quote how) {
  if (rune == static_cast<uint32_t>(mark) || rune == '\\') {
    out += '\\';
    out += static_cast<char>(rune);
    return;
  }
  if (rune < 0x80 ? is_printable(rune) : how != Quote::kAscii && is_printable(rune)) {
    append_rune(out, rune);
    return;
  }
  constexpr std::string_view kKnown = "\a\b\f\n\r\t\v", kNames = "abfnrtv";
  const size_t known = rune < 0x80 ? kKnown.find(static_cast<char>(rune)) : kKnown.npos;
  if (known != kKnown.npos) {
    out += '\\';
    out += kNames[known];
  } else if (rune < ' ' || rune == 0x7f) {
    out += std::format("\\x{:02x}", rune);
  } else {
    out += rune < 0x10000 ? std::format("\\u{:04x}", rune) : std::format("\\U{:08x}", rune);
  }
}

}  // namespace

size_t count_runes(std::string_view text) {
  size_t out = 0;
  for (; !text.empty(); ++out) take_rune(text);
  return out;
}

std::string quote_text(std::string_view text, Quote how) {
  const bool raw = how == Quote::kRaw && text.find('`') == text.npos && std::ranges::none_of(text, [](char c) {
                     return (static_cast<unsigned char>(c) < ' ' && c != '\t') || c == 0x7f;
                   });
  if (raw) return "`" + std::string(text) + "`";
  std::string out = "\"";
  while (!text.empty()) {
    const std::string_view before = text;
    const uint32_t rune = take_rune(text);
    if (rune == kReplacementRune && before.size() - text.size() == 1) {
      out += std::format("\\x{:02x}", static_cast<unsigned char>(before[0]));
    } else {
      append_escaped(out, rune, '"', how);
    }
  }
  return out + "\"";
}

std::string quote_rune(uint32_t rune, Quote how) {
  std::string out = "'";
  append_escaped(out, is_rune(rune) ? rune : kReplacementRune, '\'', how);
  return out + "'";
}

}  // namespace steppe::gotemplate
