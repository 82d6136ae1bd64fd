#include "agent/ingress/tags/punycode.h"

#include <algorithm>
#include <cstdint>
#include <optional>

namespace steppe::ingress {
namespace {

// The parameters of RFC 3492, section 5.
constexpr std::string_view kPunycodeDigits = "abcdefghijklmnopqrstuvwxyz0123456789";
constexpr int64_t kBase = 36, kMinThreshold = 1, kMaxThreshold = 26, kSkew = 38, kDamp = 700;
constexpr int64_t kInitialBias = 72, kInitialCharacter = 128;

std::optional<int64_t> take_delta(std::string_view& text, int64_t bias) {
  int64_t delta = 0, weight = 1;
  for (int64_t k = kBase; !text.empty() && weight < INT32_MAX / kBase; k += kBase) {
    if (!kPunycodeDigits.contains(text[0])) break;
    const auto digit = static_cast<int64_t>(kPunycodeDigits.find(text[0]));
    text.remove_prefix(1);

    delta += digit * weight;
    const int64_t threshold = std::clamp(k - bias, kMinThreshold, kMaxThreshold);
    if (digit < threshold) return delta;
    weight *= kBase - threshold;
  }
  return std::nullopt;
}

int64_t next_bias(int64_t damped_delta, int64_t length) {
  int64_t delta = damped_delta + damped_delta / length, k = 0;
  for (; delta > (kBase - kMinThreshold) * kMaxThreshold / 2; k += kBase) delta /= kBase - kMinThreshold;
  return k + (kBase - kMinThreshold + 1) * delta / (delta + kSkew);
}

}  // namespace

bool is_punycode(std::string_view text) {
  const size_t delimiter = text.rfind('-');
  int64_t length = 0;
  if (delimiter != std::string_view::npos && delimiter > 0) {
    length = static_cast<int64_t>(delimiter);
    text.remove_prefix(delimiter + 1);
  }
  if (text.empty()) return false;

  int64_t character = kInitialCharacter, bias = kInitialBias, position = 0;
  for (int64_t damp = kDamp; !text.empty(); damp = 2) {
    const std::optional<int64_t> delta = take_delta(text, bias);
    if (!delta) return false;

    ++length;
    bias = next_bias(*delta / damp, length);
    character += (position + *delta) / length;
    position = (position + *delta) % length + 1;
    if (character > 0x10FFFF || (character >= 0xD800 && character <= 0xDFFF)) return false;
  }
  return true;
}

}  // namespace steppe::ingress
