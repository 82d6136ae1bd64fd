#include "agent/cli/core/terminal_text.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kOwnColours[] = {"\x1b[0m", "\x1b[1m", "\x1b[31m", "\x1b[32m", "\x1b[33m"};

size_t character_length(char lead) {
  const auto byte = static_cast<unsigned char>(lead);
  if (byte < 0xc0) return 1;
  if (byte < 0xe0) return 2;
  return byte < 0xf0 ? 3 : 4;
}

bool begins_with_own_colour(std::string_view text) {
  return std::ranges::any_of(kOwnColours, [&](std::string_view colour) { return text.starts_with(colour); });
}

// Returns where a last character, or a CRLF, begins whose rest has yet to come.
size_t end_of_whole_characters(std::string_view text) {
  if (text.ends_with('\r')) return text.size() - 1;

  for (size_t at = text.size() - std::min<size_t>(text.size(), 3); at < text.size(); ++at) {
    if (at + character_length(text[at]) > text.size()) return at;
  }
  return text.size();
}

io::Task<Result<>> piece_printed() { co_return Result<>(); }

}  // namespace

std::string for_terminal(std::string_view text, Colours colours) {
  std::string out;
  out.reserve(text.size());
  while (!text.empty()) {
    const auto byte = static_cast<unsigned char>(text.front());
    std::string_view character = text.substr(0, character_length(text.front()));
    const auto last = static_cast<unsigned char>(character.back());
    const bool is_layout = byte == '\n' || byte == '\t' || text.starts_with("\r\n") ||
                           (byte == 0x1b && colours == Colours::kOwn && begins_with_own_colour(text));

    if ((byte < 0x20 && !is_layout) || (byte >= 0x80 && !is_utf8(character))) {
      out += std::format("\\x{:02x}", byte);
      character = character.substr(0, 1);
    } else if (byte == 0x7f || (byte == 0xc2 && last < 0xa0)) {
      out += std::format("\\u{:04x}", last);
    } else {
      out += character;
    }
    text.remove_prefix(character.size());
  }
  return out;
}

http::BodySink text_printer(Ui& ui) {
  return [&ui, rest = std::string()](std::string_view piece) mutable {
    rest += piece;
    const size_t whole = end_of_whole_characters(rest);
    ui.text(std::string_view(rest).substr(0, whole));
    rest.erase(0, whole);
    return piece_printed();
  };
}

}  // namespace steppe::cli
