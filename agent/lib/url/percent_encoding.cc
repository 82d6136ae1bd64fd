#include "agent/lib/url/percent_encoding.h"

#include <algorithm>
#include <format>
#include <optional>

#include "init/base/bytes.h"

namespace steppe {
namespace {

// The byte of the escape that `text` begins with.
std::optional<char> escaped_byte(std::string_view text) {
  if (!text.starts_with('%') || text.size() < 3) return std::nullopt;
  const Result<std::string> byte = unhex(text.substr(1, 2));
  return byte.ok() ? std::optional(byte->front()) : std::nullopt;
}

}  // namespace

std::string percent_encode(std::string_view text, std::string_view kept) {
  std::string out;
  for (const char c : text) {
    if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || kept.contains(c)) out += c;
    else out += std::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

std::string form_encode(std::string_view text) {
  std::string out = percent_encode(text, "-._~ ");
  std::ranges::replace(out, ' ', '+');
  return out;
}

std::string percent_decode_leniently(std::string_view text) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const std::optional<char> byte = escaped_byte(text);
    out += byte.value_or(text.front());
    text.remove_prefix(byte ? 3 : 1);
  }
  return out;
}

Result<std::string> percent_decode(std::string_view text) {
  for (size_t at = text.find('%'); at != std::string_view::npos; at = text.find('%', at + 1)) {
    if (!escaped_byte(text.substr(at)))
      return Error(Code::kInvalid, std::format("invalid URL escape \"{}\"", text.substr(at, 3)));
  }
  return percent_decode_leniently(text);
}

}  // namespace steppe
