#include "agent/client/hooks/secret_values.h"

#include <algorithm>
#include <cctype>
#include <format>
#include <set>
#include <unordered_map>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr size_t kShortestSecret = 4, kShortestInsideWord = 8;
constexpr size_t kTellingPart = 12;  // This many bytes of a longer value count as that value.

// Programs read these details, and no hook or driver writes text into them.
constexpr std::string_view kDetailsWithoutText[] = {"cause",       "exit_code",  "signal",       "oom_killed",
                                                    "lease_ended", "disk_limit", "kill_timeout", "start_delay"};

bool is_word_byte(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; }

std::set<std::string> spellings_of(std::string_view value) {
  std::string in_quotes;
  for (const char c : value) {
    if (c == '"' || c == '\\' || c == '\n') in_quotes += '\\';
    in_quotes += c == '\n' ? 'n' : c;
  }
  return {lower(value), lower(percent_encode(value)), lower(in_quotes)};
}

// Marks the bytes of one text that belong to secrets.
class MarkedText {
 public:
  explicit MarkedText(std::string_view text) : text_(lower(text)), marked_(text.size()) {}

  bool is_marked(size_t at) const { return marked_[at]; }

  // Returns the parts of `secret` that the text has.
  std::vector<std::string_view> parts_of(std::string_view secret) {
    const size_t length = std::min(secret.size(), kTellingPart);
    const Places& places = places_of(length);

    std::vector<std::string_view> found;
    for (size_t at = 0; at + length <= secret.size(); ++at) {
      if (places.contains(secret.substr(at, length))) found.push_back(secret.substr(at, length));
    }
    return found;
  }

  void mark(std::string_view part) {
    for (const size_t at : std::exchange(places_of(part.size()).at(part), {}))
      std::fill_n(marked_.begin() + static_cast<ptrdiff_t>(at), part.size(), true);
  }

 private:
  using Places = std::unordered_map<std::string_view, std::vector<size_t>>;

  Places& places_of(size_t length) {
    const auto [entry, fresh] = by_length_.try_emplace(length);
    for (size_t at = 0; fresh && at + length <= text_.size(); ++at) {
      const bool inside_word = joins_words(at) || joins_words(at + length);
      if (length >= kShortestInsideWord || !inside_word)
        entry->second[std::string_view(text_).substr(at, length)].push_back(at);
    }
    return entry->second;
  }

  bool joins_words(size_t at) const { return at > 0 && is_word_byte(text_[at - 1]) && is_word_byte(text_[at]); }

  const std::string text_;
  std::vector<bool> marked_;
  std::map<size_t, Places> by_length_;
};

}  // namespace

void SecretValues::add(std::string_view value) {
  value = trim(value);
  if (value.size() >= kShortestSecret) values_.emplace_back(value);
}

std::string SecretValues::removed_from(std::string_view text) const {
  if (values_.empty() || text.size() < kShortestSecret) return std::string(text);

  MarkedText marked(text);
  for (const std::string& value : values_) {
    for (const std::string& spelling : spellings_of(value)) {
      const std::vector<std::string_view> parts = marked.parts_of(spelling);
      if (parts.empty() || is_public_(value)) continue;
      for (const std::string_view part : parts) marked.mark(part);
    }
  }

  std::string out;
  for (size_t at = 0; at < text.size(); ++at) {
    if (!marked.is_marked(at)) out += text[at];
    else if (at == 0 || !marked.is_marked(at - 1)) out += "<redacted>";
  }
  return to_utf8(out);
}

void SecretValues::remove_from(TaskEvent& event) const {
  event.message = removed_from(event.message);
  for (auto& [key, value] : event.details) {
    if (!std::ranges::contains(kDetailsWithoutText, key)) value = removed_from(value);
  }
}

}  // namespace steppe::client
