#include "init/base/unicode.h"

// Only the calls that do not throw.
#include <utf8/unchecked.h>

#include <iterator>

#include "init/base/bytes.h"

namespace steppe {

bool is_rune(uint32_t value) { return utf8::internal::is_code_point_valid(value); }

void append_rune(std::string& out, uint32_t rune) {
  utf8::unchecked::append(is_rune(rune) ? rune : kReplacementRune, std::back_inserter(out));
}

size_t rune_length(std::string_view text) {
  auto end = text.begin();
  utf8::internal::validate_next(end, text.end());
  return end - text.begin();
}

uint32_t take_rune(std::string_view& text) {
  const size_t length = rune_length(text);
  const uint32_t rune = length == 0 ? kReplacementRune : utf8::unchecked::peek_next(text.begin());
  text.remove_prefix(length == 0 ? 1 : length);
  return rune;
}

size_t valid_utf8_length(std::string_view text) { return utf8::find_invalid(text.begin(), text.end()) - text.begin(); }

std::string utf16_to_utf8(std::string_view bytes, std::endian order) {
  std::u16string units;
  for (size_t at = 0; at + 1 < bytes.size(); at += 2) {
    const auto unit = load_le<uint16_t>(bytes.data() + at);
    units += static_cast<char16_t>(order == std::endian::little ? unit : std::byteswap(unit));
  }

  std::string out;
  for (auto at = units.begin(); at != units.end();) {
    char32_t rune = 0;
    if (utf8::internal::validate_next16(at, units.end(), rune) == utf8::internal::UTF8_OK) {
      append_rune(out, rune);
    } else {
      out += '\xff';
      ++at;
    }
  }

  if (bytes.size() % 2 != 0) out += '\xff';
  return out;
}

std::u16string utf8_to_utf16(std::string_view text) {
  std::u16string units;
  utf8::unchecked::utf8to16(text.begin(), text.end(), std::back_inserter(units));
  return units;
}

}  // namespace steppe
