#include "agent/lib/shell/shell_words.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe {
namespace {

bool is_plain(char c) {
  const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  return is_letter || (c >= '0' && c <= '9') || std::string_view("-_./=:,@%+").contains(c);
}

// In UTF-8, 0xc2 begins the C1 controls, and 0xe2 the marks that reorder or break a line. Fish reads a backslash
// between single quotes as an escape.
bool needs_escape(unsigned char c) { return c < ' ' || c == 0x7f || c == 0xc2 || c == 0xe2 || c == '`' || c == '\\'; }

}  // namespace

std::string shell_quoted(std::string_view text) {
  // Zsh expands a leading "=".
  if (!text.empty() && text[0] != '=' && std::ranges::all_of(text, is_plain)) return std::string(text);

  std::string out = "'";
  for (const char c : text) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

std::string shell_word(std::string_view text) {
  if (is_utf8(text) && !text.contains("  ") && std::ranges::none_of(text, needs_escape)) return shell_quoted(text);

  std::string out = "$'";
  for (const char c : text) out += is_plain(c) ? std::string(1, c) : std::format("\\{:03o}", static_cast<uint8_t>(c));
  return out + "'";
}

}  // namespace steppe
