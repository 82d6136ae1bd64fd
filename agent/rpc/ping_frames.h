#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

// An idle session sends and takes its pings without nghttp2, whose state is spread over several pages that are in no cache.
namespace steppe::rpc {

// RFC 9113 6.7, with the zeros for a payload that agents send.
inline constexpr std::string_view kPingFrame("\0\0\10\6\0\0\0\0\0\0\0\0\0\0\0\0\0", 17);
inline constexpr std::string_view kPongFrame("\0\0\10\6\1\0\0\0\0\0\0\0\0\0\0\0\0", 17);

// Whether the bytes so far end between two frames: inside one, what looks like a ping is data.
class FrameBoundary {
 public:
  // `preface`: the bytes before the first frame.
  explicit FrameBoundary(size_t preface) : left_(preface) {}

  bool reached() const { return left_ == 0 && length_bytes_ == 0; }

  void pass(std::string_view bytes) {
    while (bytes.size() > left_) {
      length_ = length_ << 8 | static_cast<uint8_t>(bytes[left_]);
      bytes.remove_prefix(left_ + 1);
      left_ = 0;
      if (++length_bytes_ < kLengthBytes) continue;

      left_ = kRestOfHeader + length_;
      length_ = length_bytes_ = 0;
    }
    left_ -= bytes.size();
  }

 private:
  static constexpr uint32_t kLengthBytes = 3, kRestOfHeader = 6;

  size_t left_;  // before the next byte of a length
  uint32_t length_ = 0;
  uint32_t length_bytes_ = 0;
};

}  // namespace steppe::rpc
