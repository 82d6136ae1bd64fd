#include "init/base/bytes.h"

#include <algorithm>
#include <array>

namespace steppe {

std::string hex(ByteView bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(bytes.size() * 2);
  for (const std::byte b : bytes) {
    out.push_back(kDigits[std::to_integer<unsigned>(b) >> 4]);
    out.push_back(kDigits[std::to_integer<unsigned>(b) & 15]);
  }
  return out;
}

namespace {

int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

constexpr char kBase64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

constexpr std::array<int8_t, 256> make_base64_values() {
  std::array<int8_t, 256> values{};
  values.fill(-1);
  for (int i = 0; i < 64; ++i) values[static_cast<unsigned char>(kBase64[i])] = static_cast<int8_t>(i);
  return values;
}
constexpr std::array<int8_t, 256> kBase64Values = make_base64_values();

}  // namespace

Result<std::string> unhex(std::string_view text) {
  if (text.size() % 2 != 0) return Error(Code::kInvalid, "hexadecimal text of odd length");
  std::string out;
  out.reserve(text.size() / 2);
  for (size_t i = 0; i < text.size(); i += 2) {
    const int high = hex_digit(text[i]);
    const int low = hex_digit(text[i + 1]);
    if (high < 0 || low < 0) {
      return Error(Code::kInvalid, "not a hexadecimal digit at offset " + std::to_string(i));
    }
    out.push_back(static_cast<char>(high << 4 | low));
  }
  return out;
}

// Files that users copy pass through these two, so the loops over whole groups have no other work.
std::string base64(ByteView bytes) {
  const auto encode_group = [](const std::byte* from, char* to) {
    const uint32_t word = std::to_integer<uint32_t>(from[0]) << 16 | std::to_integer<uint32_t>(from[1]) << 8 |
                          std::to_integer<uint32_t>(from[2]);
    to[0] = kBase64[word >> 18];
    to[1] = kBase64[word >> 12 & 63];
    to[2] = kBase64[word >> 6 & 63];
    to[3] = kBase64[word & 63];
  };

  std::string out((bytes.size() + 2) / 3 * 4, '=');
  char* to = out.data();
  for (; bytes.size() >= 3; bytes = bytes.subspan(3), to += 4) encode_group(bytes.data(), to);
  if (bytes.empty()) return out;

  std::byte last[3] = {};
  std::ranges::copy(bytes, last);
  encode_group(last, to);
  std::fill(to + bytes.size() + 1, to + 4, '=');
  return out;
}

Result<std::string> unbase64(std::string_view text) {
  if (text.size() % 4 != 0) return Error(Code::kInvalid, "base64 text whose length is not a multiple of 4");
  if (text.empty()) return std::string();

  // A character that is not base64 has the value -1, which sets the high bits.
  const auto value_of = [](char c) { return static_cast<uint32_t>(kBase64Values[static_cast<unsigned char>(c)]); };
  const auto decode_group = [&](const char* from, char* to) {
    const uint32_t word = value_of(from[0]) << 18 | value_of(from[1]) << 12 | value_of(from[2]) << 6 | value_of(from[3]);
    to[0] = static_cast<char>(word >> 16);
    to[1] = static_cast<char>(word >> 8);
    to[2] = static_cast<char>(word);
    return word;
  };

  std::string out(text.size() / 4 * 3, '\0');
  char* to = out.data();
  uint32_t all_words = 0;
  for (size_t at = 0; at + 4 < text.size(); at += 4, to += 3) all_words |= decode_group(text.data() + at, to);

  const size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  char last[4] = {'A', 'A', 'A', 'A'};
  text.copy(last, 4 - padding, text.size() - 4);
  const uint32_t last_word = decode_group(last, to);
  if ((all_words | last_word) >> 24 != 0)
    return Error(Code::kInvalid, "not a base64 character at offset " + std::to_string(text.find_first_not_of(kBase64)));
  if (last_word % (1U << 8 * padding) != 0) return Error(Code::kInvalid, "base64 text with stray bits at its end");

  out.resize(out.size() - padding);
  return out;
}

std::string url_base64(ByteView bytes) {
  std::string out = base64(bytes);
  while (out.ends_with('=')) out.pop_back();
  std::ranges::replace(out, '+', '-');
  std::ranges::replace(out, '/', '_');
  return out;
}

Result<std::string> unbase64_url(std::string_view text) {
  if (text.find_first_of("+/=") != std::string_view::npos) return Error(Code::kInvalid, "not base64 as URLs have it");
  std::string out(text);
  std::ranges::replace(out, '-', '+');
  std::ranges::replace(out, '_', '/');
  out.append((4 - out.size() % 4) % 4, '=');
  return unbase64(out);
}

namespace {

constexpr std::array<std::array<uint32_t, 256>, 8> make_crc_tables() {
  std::array<std::array<uint32_t, 256>, 8> tables{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = crc & 1 ? crc >> 1 ^ 0x82f63b78 : crc >> 1;
    tables[0][i] = crc;
  }
  for (uint32_t i = 0; i < 256; ++i) {
    for (size_t k = 1; k < 8; ++k) {
      tables[k][i] = tables[k - 1][i] >> 8 ^ tables[0][tables[k - 1][i] & 255];
    }
  }
  return tables;
}
constexpr auto kCrcTables = make_crc_tables();

uint32_t crc_by_table(const std::byte* data, size_t size, uint32_t crc) {
  for (; size >= 8; data += 8, size -= 8) {
    const uint64_t word = load_le<uint64_t>(data) ^ crc;
    crc = 0;
    for (size_t k = 0; k < 8; ++k) crc ^= kCrcTables[7 - k][word >> (8 * k) & 255];
  }
  for (; size > 0; ++data, --size) crc = crc >> 8 ^ kCrcTables[0][(crc ^ std::to_integer<uint32_t>(*data)) & 255];
  return crc;
}

#if defined(__x86_64__)
__attribute__((target("sse4.2"))) uint32_t crc_by_instruction(const std::byte* data, size_t size, uint32_t crc) {
  uint64_t wide = crc;
  for (; size >= 8; data += 8, size -= 8) wide = __builtin_ia32_crc32di(wide, load_le<uint64_t>(data));
  auto narrow = static_cast<uint32_t>(wide);
  for (; size > 0; ++data, --size) narrow = __builtin_ia32_crc32qi(narrow, std::to_integer<unsigned char>(*data));
  return narrow;
}
#endif

}  // namespace

uint32_t crc32c(ByteView bytes, uint32_t seed) {
#if defined(__x86_64__)
  static const bool has_instruction = __builtin_cpu_supports("sse4.2");
  if (has_instruction) return ~crc_by_instruction(bytes.data(), bytes.size(), ~seed);
#endif
  return ~crc_by_table(bytes.data(), bytes.size(), ~seed);
}

}  // namespace steppe
