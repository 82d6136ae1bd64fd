#pragma once

#include <cstdint>
#include <string_view>

#include "init/base/bytes.h"

// The fields of an encoded protobuf message, without building the message. For the parts of state/ only.
// Source: protobuf.dev/programming-guides/encoding.
namespace steppe::state {

struct WireField {
  int number = 0;
  uint64_t value = 0;  // of a varint; the bits of a fixed-size field
  std::string_view content;  // of a string or a message
  std::string_view whole;  // with its tag and length
};

class WireFields {
 public:
  explicit WireFields(std::string_view bytes) : rest_(bytes) {}

  // False at the end, and at bytes that are no field.
  [[gnu::always_inline]] bool next(WireField& field) {
    const std::string_view from = rest_;
    if (from.empty()) return false;
    field = {};
    ok_ = read(field);
    field.whole = from.substr(0, from.size() - rest_.size());
    return ok_;
  }
  // Whether all bytes were fields.
  bool done() const { return ok_ && rest_.empty(); }

 private:
  enum Type : uint8_t { kVarint = 0, kFixed64 = 1, kLength = 2, kFixed32 = 5 };

  [[gnu::always_inline]] bool read(WireField& field) {
    uint64_t tag = 0;
    if (!varint(tag) || tag > UINT32_MAX) return false;
    field.number = static_cast<int>(tag >> 3);
    switch (tag & 7) {
      case kVarint: return varint(field.value);
      case kFixed64: return fixed<uint64_t>(field.value);
      case kFixed32: return fixed<uint32_t>(field.value);
      case kLength: {
        uint64_t size = 0;
        if (!varint(size) || size > rest_.size()) return false;
        field.content = rest_.substr(0, size);
        rest_.remove_prefix(size);
        return true;
      }
      default: return false;
    }
  }
  [[gnu::always_inline]] bool varint(uint64_t& value) {
    if (rest_.empty() || static_cast<uint8_t>(rest_.front()) >= 0x80) return long_varint(value);
    value = static_cast<uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return true;
  }
  bool long_varint(uint64_t& value) {
#pragma GCC unroll 1
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      value |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) return true;
    }
    return false;
  }
  template <class T>
  bool fixed(uint64_t& value) {
    if (rest_.size() < sizeof(T)) return false;
    value = load_le<T>(rest_.data());
    rest_.remove_prefix(sizeof(T));
    return true;
  }

  std::string_view rest_;
  bool ok_ = true;
};

// The content of the last field `number`; empty when there is none.
inline std::string_view wire_content(std::string_view bytes, int number) {
  std::string_view found;
  WireFields fields(bytes);
  for (WireField field; fields.next(field);) {
    if (field.number == number) found = field.content;
  }
  return found;
}

}  // namespace steppe::state
