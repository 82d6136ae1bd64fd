#include "init/base/ids.h"


namespace steppe {
namespace {

// 0..15, or -1 for what is no hexadecimal digit.
// By table: the digits of an id are random, and branches on them are mispredicted.
constexpr auto kNibbles = [] {
  std::array<int8_t, 256> table{};
  table.fill(-1);
  for (int8_t value = 0; value < 16; ++value) {
    table[static_cast<uint8_t>("0123456789abcdef"[value])] = value;
    table[static_cast<uint8_t>("0123456789ABCDEF"[value])] = value;
  }
  return table;
}();

// Where the two digits of each byte are in the text.
constexpr std::array<uint8_t, 16> kDigitsAt{0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34};

int nibble(char c) { return kNibbles[static_cast<uint8_t>(c)]; }

}  // namespace


Uuid Uuid::random(Rng& rng) {
  Uuid id;
  rng.fill(id.bytes);
  id.bytes[6] = (id.bytes[6] & std::byte{0x0f}) | std::byte{0x40};
  id.bytes[8] = (id.bytes[8] & std::byte{0x3f}) | std::byte{0x80};
  return id;
}

Result<Uuid> Uuid::parse(std::string_view text) {
  static constexpr size_t kLength = 36;
  if (text.size() != kLength || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-') {
    return Error(Code::kInvalid, "not a UUID (expected 8-4-4-4-12 hexadecimal digits): " + std::string(text.substr(0, 64)));
  }
  // Ids are parsed many times per request: no allocation on the way.
  Uuid id;
  int all = 0;
#pragma GCC unroll 16
  for (size_t i = 0; i < kDigitsAt.size(); ++i) {
    const int value = nibble(text[kDigitsAt[i]]) * 16 | nibble(text[kDigitsAt[i] + 1]);
    all |= value;
    id.bytes[i] = static_cast<std::byte>(value);
  }
  if (all < 0) return Error(Code::kInvalid, "not a UUID (a character is no hexadecimal digit): " + std::string(text));
  return id;
}

std::string Uuid::text() const {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out(36, '-');
  char* const to = out.data();
#pragma GCC unroll 16
  for (size_t i = 0; i < kDigitsAt.size(); ++i) {
    const int value = std::to_integer<int>(bytes[i]);
    to[kDigitsAt[i]] = kDigits[value >> 4];
    to[kDigitsAt[i] + 1] = kDigits[value & 15];
  }
  return out;
}

}  // namespace steppe
