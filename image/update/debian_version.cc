#include "image/update/debian_version.h"

#include <algorithm>
#include <array>

namespace steppe::update {
namespace {

constexpr std::string_view kDigits = "0123456789";

// Takes the first `count` bytes, or all, off `text`.
std::string_view take(std::string_view& text, size_t count) {
  const std::string_view front = text.substr(0, count);
  text.remove_prefix(front.size());
  return front;
}

// '~', the end, letters, all else.
int rank_at(std::string_view text, size_t at) {
  if (at >= text.size()) return 0;
  const auto c = static_cast<unsigned char>(text[at]);
  if (c == '~') return -1;
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ? c : c + 256;
}

std::weak_ordering compare_part(std::string_view a, std::string_view b) {
  while (!a.empty() || !b.empty()) {
    const std::string_view text_a = take(a, a.find_first_of(kDigits)), text_b = take(b, b.find_first_of(kDigits));
    for (size_t i = 0; i < std::max(text_a.size(), text_b.size()); ++i) {
      if (const auto order = rank_at(text_a, i) <=> rank_at(text_b, i); order != 0) return order;
    }
    take(a, a.find_first_not_of('0'));
    take(b, b.find_first_not_of('0'));
    const std::string_view number_a = take(a, a.find_first_not_of(kDigits));
    const std::string_view number_b = take(b, b.find_first_not_of(kDigits));
    if (number_a.size() != number_b.size()) return number_a.size() <=> number_b.size();
    if (number_a != number_b) return number_a <=> number_b;
  }
  return std::weak_ordering::equivalent;
}

std::array<std::string_view, 3> parts_of(std::string_view version) {
  std::string_view epoch;
  if (const size_t colon = version.find(':'); colon != std::string_view::npos)
    epoch = take(version, colon + 1).substr(0, colon);
  const std::string_view upstream = take(version, version.rfind('-'));
  return {epoch, upstream, version.empty() ? version : version.substr(1)};
}

}  // namespace

std::weak_ordering compare_debian(std::string_view a, std::string_view b) {
  const auto left = parts_of(a), right = parts_of(b);
  for (size_t i = 0; i < left.size(); ++i) {
    if (const auto order = compare_part(left[i], right[i]); order != 0) return order;
  }
  return std::weak_ordering::equivalent;
}

std::string_view without_rebuild(std::string_view version) {
  const size_t at = version.rfind("+b");
  const bool rebuilt = at != std::string_view::npos && at + 2 < version.size() &&
                       version.find_first_not_of(kDigits, at + 2) == std::string_view::npos;
  return rebuilt ? version.substr(0, at) : version;
}

}  // namespace steppe::update
