#include "init/base/saved_text.h"

#include <algorithm>
#include <string>
#include <utility>

#include "init/base/concat.h"
#include "init/base/unicode.h"

namespace steppe {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

// The last three are a no-break space, a zero-width space and a byte order mark.
constexpr std::string_view kTokenSpaces[] = {" ", "\t", "\r", "\n", "\xc2\xa0", "\xe2\x80\x8b", kUtf8Mark};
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

std::string_view after_byte_order_mark(std::string_view text) {
  return text.substr(text.starts_with(kUtf8Mark) ? kUtf8Mark.size() : 0);
}

std::string as_plain_utf8(std::string_view saved, ByteOrderMark mark) {
  if (saved.starts_with("\xff\xfe")) return utf16_to_utf8(saved.substr(2), std::endian::little);
  if (saved.starts_with("\xfe\xff")) return utf16_to_utf8(saved.substr(2), std::endian::big);
  return std::string(mark == ByteOrderMark::kKeep ? saved : after_byte_order_mark(saved));
}

Result<std::string> decode_text(std::string_view name, std::string_view saved, ByteOrderMark mark) {
  std::string text = as_plain_utf8(saved, mark);
  const size_t end = std::min(valid_utf8_length(text), text.find('\0'));
  if (end == text.size()) return text;

  const auto line = std::ranges::count(std::string_view(text).substr(0, end), '\n') + 1;
  return Error(Code::kInvalid,
               concat({name, ": line ", std::to_string(line),
                       " is not text in UTF-8: check that this is the right file, and save it as UTF-8"}));
}

std::string bare_token(std::string_view pasted) {
  std::string_view text = pasted;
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

}  // namespace steppe
