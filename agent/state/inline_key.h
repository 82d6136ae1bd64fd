#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

namespace steppe::state {

// A text key that lies within its tree node, if it is as short as a kind and a UUID. Each write copies the nodes on its
// path: with std::string that is an allocation for each of their keys, and a search misses the cache at each step.
class InlineKey {
 public:
  static constexpr size_t kMaxInline = 47;

  InlineKey() = default;
  InlineKey(const std::string& text) {  // NOLINT(google-explicit-constructor): it stands for the string
    if (text.size() > kMaxInline) {
      keep_on_heap(text);
    } else {
      size_ = static_cast<uint8_t>(text.copy(bytes_.data(), text.size()));
    }
  }
  InlineKey(const InlineKey& other) : bytes_(other.bytes_), size_(other.size_) {
    if (size_ == kOnHeap) keep_on_heap(other.text());
  }
  InlineKey(InlineKey&& other) noexcept : bytes_(other.bytes_), size_(std::exchange(other.size_, 0)) {}
  InlineKey& operator=(InlineKey other) noexcept {
    std::swap(bytes_, other.bytes_);
    std::swap(size_, other.size_);
    return *this;
  }
  ~InlineKey() {
    if (size_ == kOnHeap) delete[] on_heap().data();
  }

  std::string_view text() const { return size_ == kOnHeap ? on_heap() : std::string_view(bytes_.data(), size_); }

  friend bool operator==(const InlineKey& a, const InlineKey& b) { return a.text() == b.text(); }
  friend auto operator<=>(const InlineKey& a, const InlineKey& b) { return a.text() <=> b.text(); }

 private:
  static constexpr uint8_t kOnHeap = UINT8_MAX;  // `bytes_` holds a view of memory that this key owns

  void keep_on_heap(std::string_view text) {
    char* owned = new char[text.size()];
    const std::string_view view(owned, text.copy(owned, text.size()));
    std::memcpy(bytes_.data(), &view, sizeof(std::string_view));
    size_ = kOnHeap;
  }
  std::string_view on_heap() const {
    std::string_view view;
    std::memcpy(&view, bytes_.data(), sizeof(std::string_view));
    return view;
  }

  std::array<char, kMaxInline> bytes_{};
  uint8_t size_ = 0;
};

}  // namespace steppe::state
