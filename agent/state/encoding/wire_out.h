#pragma once

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "init/base/ids.h"

namespace steppe::state {

// Writes protobuf fields and plain bytes without building a message: the other half of wire_fields.h. An alloc is some
// hundred small pieces, so appending is inline, and clear() keeps the memory.
class WireOut {
 public:
  std::string_view bytes() const { return {buffer_.data(), size_}; }
  size_t size() const { return size_; }
  void clear() { size_ = 0; }

  // Appends `count` bytes for the caller to fill. Both pointers are valid until the next append.
  char* extend(size_t count) {
    if (count > buffer_.size() - size_) [[unlikely]]
      buffer_.resize(2 * (size_ + count) + kLeast);
    size_ += count;
    return at(size_ - count);
  }
  char* at(size_t offset) { return buffer_.data() + offset; }

  void raw(std::string_view bytes) {
    if (!bytes.empty()) std::memcpy(extend(bytes.size()), bytes.data(), bytes.size());
  }
  template <class T>
  void fixed(const T& value) {
    std::memcpy(extend(sizeof value), &value, sizeof value);
  }
  void varint(uint64_t value) {
    for (; value >= 0x80; value >>= 7) fixed(static_cast<uint8_t>(value | 0x80));
    fixed(static_cast<uint8_t>(value));
  }

  // Fields. Each is written whatever its value: leaving out a default is the caller's matter.
  void number(int field, uint64_t value) {
    varint(field << 3);
    varint(value);
  }
  void fixed64(int field, uint64_t bits) {
    varint(field << 3 | 1);
    fixed(bits);
  }
  void text(int field, std::string_view value) {
    varint(field << 3 | 2);
    varint(value.size());
    raw(value);
  }
  void id(int field, const Uuid& value) { text(field, value.text()); }

  // A field whose content is what is appended between the two.
  size_t begin(int field) {
    text(field, {});
    return size_;
  }
  void end(size_t begun) {
    size_t length = size_ - begun;
    size_t more = 0;
    for (size_t rest = length >> 7; rest > 0; rest >>= 7) ++more;
    if (more > 0) {
      extend(more);
      std::memmove(at(begun + more), at(begun), length);
    }

    char* to = at(begun - 1);
    for (; length >= 0x80; length >>= 7) *to++ = static_cast<char>(length | 0x80);
    *to = static_cast<char>(length);
  }

 private:
  static constexpr size_t kLeast = 512;

  std::string buffer_;
  size_t size_ = 0;
};

}  // namespace steppe::state
