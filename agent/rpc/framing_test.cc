#include "agent/rpc/framing.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::rpc {
namespace {

// The form of "steppe/1": other versions of the agent read it.
TEST(Framing, AMessageIsItsLengthAndItsBytes) {
  Outbox outbox;
  outbox.add("hello");
  outbox.add("");
  outbox.add(std::string(300, 'x'));
  std::string wire;
  outbox.take(outbox.size(), wire);
  EXPECT_EQ(wire, std::string("\5\0\0\0hello\0\0\0\0\x2c\1\0\0", 17) + std::string(300, 'x'));
  EXPECT_EQ(outbox.size(), 0u);
}

TEST(Framing, AnyPiecesGiveTheSameMessages) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    SeededRng rng(seed);
    Outbox outbox;
    Inbox inbox(100'000);
    std::vector<std::string> sent(1 + rng.below(100));
    std::vector<std::string> got;
    for (std::string& message : sent) {
      message.assign(rng.below(rng.chance(1, 10) ? 100'000 : 100), static_cast<char>('a' + rng.below(26)));
      outbox.add(message);
      std::string piece;
      outbox.take(rng.below(outbox.size() + 1), piece);
      ASSERT_TRUE(inbox.add(piece).ok());
      while (!inbox.empty() && rng.chance(1, 2)) got.push_back(inbox.take());
    }
    std::string rest;
    outbox.take(outbox.size(), rest);
    for (const char byte : rest) ASSERT_TRUE(inbox.add({&byte, 1}).ok());
    while (!inbox.empty()) got.push_back(inbox.take());
    EXPECT_TRUE(got == sent) << "seed " << seed;
    EXPECT_FALSE(inbox.midway());
    EXPECT_EQ(inbox.messages(), sent.size());
  }
}

TEST(Framing, ALengthOverTheLimitIsRefusedBeforeItsBytesCome) {
  Inbox inbox(10);
  ASSERT_TRUE(inbox
                  .add(std::string_view("\x0a\0\0\0"
                                        "0123456789",
                                        14))
                  .ok());
  EXPECT_EQ(inbox.take(), "0123456789");
  EXPECT_EQ(inbox.add(std::string_view("\x0b\0\0\0", 4)).error().code(), Code::kExhausted);
}

TEST(Framing, WhatIsMissingIsKnown) {
  Inbox inbox(10);
  EXPECT_FALSE(inbox.midway());
  ASSERT_TRUE(inbox.add(std::string_view("\5\0", 2)).ok());
  EXPECT_TRUE(inbox.midway());
  EXPECT_EQ(inbox.missing(), 0u);
  ASSERT_TRUE(inbox.add(std::string_view("\0\0he", 4)).ok());
  EXPECT_EQ(inbox.coming(), 9u);
  EXPECT_EQ(inbox.missing(), 3u);
}

}  // namespace
}  // namespace steppe::rpc
