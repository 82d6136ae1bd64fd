#pragma once

#include <cstdint>
#include <string>
#include <string_view>

// Unicode as Go's strconv and unicode/utf8 see it.
namespace steppe::gotemplate {

inline constexpr uint32_t kReplacement = 0xfffd;

bool is_rune(uint32_t value);  // no surrogate, not past U+10FFFF
void append_rune(std::string& out, uint32_t rune);
// Removes the first character of a text that is not empty. A byte that begins none is taken alone, as kReplacement.
uint32_t take_rune(std::string_view& text);
size_t count_runes(std::string_view text);

// strconv.Quote and its kin: "a\tb". kAscii escapes all beyond ASCII; kRaw prefers `a\b` where that can hold it.
enum class Quote : uint8_t { kPlain, kAscii, kRaw };
std::string quote_text(std::string_view text, Quote how);
std::string quote_rune(uint32_t rune, Quote how);  // 'x'

}  // namespace steppe::gotemplate
