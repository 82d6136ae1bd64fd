#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

// Characters in UTF-8 and UTF-16, by utfcpp (decision 0500). A rune is a code point, as in Go.
namespace steppe {

inline constexpr uint32_t kReplacementRune = 0xfffd;

// False for a surrogate, and past U+10FFFF.
bool is_rune(uint32_t value);

// Appends kReplacementRune for a value that is no rune.
void append_rune(std::string& out, uint32_t rune);

// The length of the character that `text` begins with. 0 if it begins with none.
size_t rune_length(std::string_view text);

// Removes the first character of a text that is not empty. A byte that begins none is taken alone, as kReplacementRune.
uint32_t take_rune(std::string_view& text);

// The length of the longest beginning of `text` that is UTF-8.
size_t valid_utf8_length(std::string_view text);

// A surrogate without its partner, or an odd last byte, becomes the byte 0xff, which is never valid in UTF-8.
std::string utf16_to_utf8(std::string_view bytes, std::endian order);

// Requires valid UTF-8.
std::u16string utf8_to_utf16(std::string_view text);

}  // namespace steppe
