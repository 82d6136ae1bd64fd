#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "init/base/assert.h"
#include "init/base/bytes.h"
#include "init/base/result.h"

// Messages as the bytes of a channel and back: each is its length (4 bytes, little-endian) and its bytes. No I/O.
namespace steppe::rpc {

// Each message has this much before it.
inline constexpr size_t kLengthSize = 4;

// A queue that costs nothing while it is empty: there are as many as channels.
template <class T>
class Fifo {
 public:
  bool empty() const { return first_ == items_.size(); }
  T& front() { return items_[first_]; }
  T& back() { return items_.back(); }
  void push(T item) { items_.push_back(std::move(item)); }
  T pop() {
    T out = std::move(items_[first_++]);
    if (first_ == items_.size()) {
      clear();
    } else if (first_ >= kCompact && first_ * 2 >= items_.size()) {
      items_.erase(items_.begin(), items_.begin() + static_cast<ptrdiff_t>(first_));
      first_ = 0;
    }
    return out;
  }
  void clear() {
    first_ = 0;
    items_.clear();
    if (items_.capacity() > kCompact) std::vector<T>().swap(items_);
  }

 private:
  static constexpr size_t kCompact = 64;
  std::vector<T> items_;
  size_t first_ = 0;
};

// What is to be sent. Small messages share pieces of memory, long ones stay where they are until they go out.
class Outbox {
 public:
  void add(std::string message);
  size_t size() const { return size_; }
  // Moves the first `count` bytes, which are there, to the end of `into`.
  void take(size_t count, std::string& into);
  void clear();

 private:
  static constexpr size_t kShared = 64 << 10;  // a piece that small messages share takes no more than about this
  static constexpr size_t kLong = 8 << 10;     // and a message from here on is a piece of its own
  std::string& shared();

  Fifo<std::string> pieces_;
  size_t at_ = 0;  // of the first piece, what is gone already
  size_t size_ = 0;
  bool open_ = false;  // the last piece takes more
};

// What arrived.
class Inbox {
 public:
  explicit Inbox(size_t limit) : limit_(limit) {}

  // kExhausted for a message over the limit; nothing after it is understood.
  Result<> add(std::string_view bytes);

  size_t limit() const { return limit_; }
  bool empty() const { return ready_.empty(); }
  std::string take() { return ready_.pop(); }  // not empty()
  void clear();

  // Of the message that is on its way, if there is one: all its bytes on the wire, and those that have not come yet.
  // Both are 0 before its length is known.
  bool midway() const { return header_ > 0; }
  size_t coming() const { return header_ == kLengthSize ? kLengthSize + length_ : 0; }
  size_t missing() const { return header_ == kLengthSize ? length_ - part_.size() : 0; }
  uint64_t messages() const { return messages_; }  // that arrived whole, ever

 private:
  void grow(size_t more);

  size_t limit_;
  Fifo<std::string> ready_;
  std::string part_;
  uint64_t messages_ = 0;
  uint32_t length_ = 0;
  char length_bytes_[kLengthSize] = {};
  uint8_t header_ = 0;  // how many of the length's bytes are there
};

}  // namespace steppe::rpc
