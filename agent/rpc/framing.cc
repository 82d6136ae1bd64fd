#include "agent/rpc/framing.h"

#include <algorithm>
#include <format>

namespace steppe::rpc {

std::string& Outbox::shared() {
  if (!open_ || pieces_.empty() || pieces_.back().size() >= kShared) {
    pieces_.push({});
    open_ = true;
  }
  return pieces_.back();
}

void Outbox::add(std::string message) {
  char length[kLengthSize];
  store_le(length, static_cast<uint32_t>(message.size()));
  size_ += kLengthSize + message.size();
  std::string& piece = shared();
  piece.append(length, kLengthSize);
  if (message.size() < kLong) {
    piece.append(message);
  } else {
    pieces_.push(std::move(message));
    open_ = false;
  }
}

void Outbox::take(size_t count, std::string& into) {
  STEPPE_ASSERT(count <= size_);
  size_ -= count;
  while (count > 0) {
    const std::string& piece = pieces_.front();
    const size_t now = std::min(count, piece.size() - at_);
    into.append(piece, at_, now);
    at_ += now;
    count -= now;
    if (at_ < piece.size()) break;
    at_ = 0;
    // The memory that small messages share is used again: a channel of many has one such piece.
    if (size_ == 0 && count == 0 && open_ && piece.capacity() <= kLong) {
      pieces_.front().clear();
      break;
    }
    pieces_.pop();
  }
}

void Outbox::clear() {
  pieces_.clear();
  at_ = size_ = 0;
  open_ = false;
}

Result<> Inbox::add(std::string_view bytes) {
  while (!bytes.empty()) {
    if (header_ < kLengthSize) {
      const size_t now = std::min(bytes.size(), kLengthSize - header_);
      bytes.copy(length_bytes_ + header_, now);
      header_ += static_cast<uint8_t>(now);
      bytes.remove_prefix(now);
      if (header_ < kLengthSize) break;
      length_ = load_le<uint32_t>(length_bytes_);
      if (length_ > limit_) {
        return Error(Code::kExhausted, std::format("a message of {} bytes, at most {} are taken", length_, limit_));
      }
    }
    const size_t now = std::min(bytes.size(), length_ - part_.size());
    grow(now);
    part_.append(bytes.substr(0, now));
    bytes.remove_prefix(now);
    if (part_.size() < length_) break;
    ready_.push(std::exchange(part_, {}));
    header_ = 0;
    ++messages_;
  }
  return {};
}

// A length alone takes no memory, and a long message is not copied again and again as it comes.
void Inbox::grow(size_t more) {
  const size_t need = part_.size() + more;
  if (need <= part_.capacity()) return;
  constexpr size_t kAhead = 16;
  part_.reserve(std::min<size_t>(length_, need * kAhead));
}

void Inbox::clear() {
  ready_.clear();
  part_ = {};
  header_ = 0;
}

}  // namespace steppe::rpc
