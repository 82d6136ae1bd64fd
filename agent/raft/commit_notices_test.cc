#include "agent/raft/commit_notices.h"

#include <gtest/gtest.h>

#include "agent/raft/message.h"

namespace steppe::raft {
namespace {

class Notices : public testing::Test {
 protected:
  // How many messages go out.
  size_t send(const Message& message) {
    std::vector<OutgoingMessage> messages{
        {.to = message.to, .type = static_cast<uint8_t>(message.type), .bytes = encode_message(message)}};
    notices_.filter(messages, now_);
    return messages.size();
  }
  size_t notice(PeerId to = 2) { return send({.type = MessageType::kAppend, .to = to}); }
  size_t entries() { return send({.type = MessageType::kAppend, .to = 2, .entries = {{1, 1, {}, "x"}}}); }

  void write_every(Duration pause) {
    for (int i = 0; i < CommitNotices::kSteady; ++i) {
      EXPECT_EQ(notice(), 1u);
      now_ = now_ + pause;
      EXPECT_EQ(entries(), 1u);
    }
  }

  CommitNotices notices_;
  MonoTime now_;
};

TEST_F(Notices, OfOccasionalWritesGoAtOnce) {
  write_every(2 * CommitNotices::kHold);
  EXPECT_EQ(notice(), 1u);
  EXPECT_FALSE(notices_.next_due());
}

TEST_F(Notices, OfSteadyWritesAreReplacedByTheNextEntries) {
  write_every(CommitNotices::kHold / 2);
  EXPECT_EQ(notice(), 0u);
  EXPECT_EQ(notice(3), 1u);
  EXPECT_EQ(entries(), 1u);
  EXPECT_FALSE(notices_.next_due());
}

TEST_F(Notices, GoBeforeAHeartbeatOrWhenTheirTimeIsUp) {
  write_every(CommitNotices::kHold / 2);
  EXPECT_EQ(notice(), 0u);
  EXPECT_EQ(send({.type = MessageType::kHeartbeat, .to = 2}), 2u);

  EXPECT_EQ(notice(), 0u);
  EXPECT_TRUE(notices_.take_due(now_).empty());
  ASSERT_EQ(notices_.next_due(), now_ + CommitNotices::kHold);
  EXPECT_EQ(notices_.take_due(*notices_.next_due()).size(), 1u);
  EXPECT_EQ(notice(), 1u);
}

}  // namespace
}  // namespace steppe::raft
