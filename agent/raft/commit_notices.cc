#include "agent/raft/commit_notices.h"

#include <algorithm>
#include <utility>

#include "agent/raft/message.h"

namespace steppe::raft {
namespace {

bool is_append(const OutgoingMessage& message) { return message.type == static_cast<uint8_t>(MessageType::kAppend); }

bool is_notice(const OutgoingMessage& message) {
  constexpr size_t kLongest = 96;  // of a few numbers
  if (!is_append(message) || message.bytes.size() > kLongest) return false;

  const Result<Message> decoded = decode_message(as_bytes(message.bytes));
  return decoded.ok() && decoded->entries.empty();
}

}  // namespace

void CommitNotices::filter(std::vector<OutgoingMessage>& messages, MonoTime now) {
  for (OutgoingMessage& message : std::exchange(messages, {})) {
    Follower& follower = followers_[message.to];
    if (is_notice(message)) {
      if (!follower.noticed) follower.noticed = now;
      if (follower.followed == kSteady) follower.held = std::move(message);
      else messages.push_back(std::move(message));
      continue;
    }

    if (is_append(message) && follower.noticed) {
      follower.followed = now - *follower.noticed <= kHold ? std::min(follower.followed + 1, kSteady) : 0;
      follower.noticed.reset();
    }
    if (follower.held && !is_append(message)) messages.push_back(*std::move(follower.held));
    follower.held.reset();
    messages.push_back(std::move(message));
  }
}

std::optional<MonoTime> CommitNotices::next_due() const {
  std::optional<MonoTime> due;
  for (const auto& [id, follower] : followers_) {
    if (follower.held && (!due || *follower.noticed + kHold < *due)) due = *follower.noticed + kHold;
  }
  return due;
}

std::vector<OutgoingMessage> CommitNotices::take_due(MonoTime now) {
  std::vector<OutgoingMessage> due;
  for (auto& [id, follower] : followers_) {
    if (follower.held && *follower.noticed + kHold <= now) due.push_back(*std::exchange(follower, {}).held);
  }
  return due;
}

}  // namespace steppe::raft
