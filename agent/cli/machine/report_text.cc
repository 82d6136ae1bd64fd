#include "agent/cli/machine/report_text.h"

#include <algorithm>

namespace steppe::cli {
namespace {

constexpr std::string_view kRemoved = "[removed]";

// The length of the first word. As for the kernel, a space between double quotes ends none.
size_t first_word_length(std::string_view text) {
  bool quoted = false;
  size_t length = 0;
  for (; length < text.size() && (quoted || text[length] != ' '); ++length) quoted = quoted != (text[length] == '"');
  return length;
}

}  // namespace

std::string without_secrets(std::string_view line) {
  for (const std::string_view before : {"maintenance: code ", "SerialNumber: "}) {
    if (const size_t at = line.find(before); at != std::string_view::npos)
      return without_secrets(line.substr(0, at)).append(before).append(kRemoved);
  }
  std::string out;
  while (!line.empty()) {
    const std::string_view word = line.substr(0, std::max<size_t>(1, first_word_length(line)));
    line.remove_prefix(word.size());
    const size_t ours = word.find("steppe."), scheme = word.find("://");
    const size_t kept = std::min(ours == std::string_view::npos ? ours : word.find('=', ours), scheme);
    out += word.substr(0, kept);
    if (kept != std::string_view::npos) out.append(kept == scheme ? "://" : "=").append(kRemoved);
  }
  return out;
}

}  // namespace steppe::cli
