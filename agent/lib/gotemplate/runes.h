#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "init/base/unicode.h"

// Unicode as Go's strconv and unicode/utf8 see it.
namespace steppe::gotemplate {

size_t count_runes(std::string_view text);

// strconv.Quote and its kin: "a\tb". kAscii escapes all beyond ASCII; kRaw prefers `a\b` where that can hold it.
enum class Quote : uint8_t { kPlain, kAscii, kRaw };
std::string quote_text(std::string_view text, Quote how);
std::string quote_rune(uint32_t rune, Quote how);  // 'x'

}  // namespace steppe::gotemplate
