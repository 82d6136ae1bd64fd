#include <gtest/gtest.h>

#include <format>

#include "agent/logs/forward/agent_feed.h"
#include "agent/logs/forward/kernel_feed.h"
#include "agent/logs/forward/task_feed.h"
#include "agent/logs/search.h"
#include "agent/logs/source.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "tests/support/scratch_directory.h"

namespace steppe::logs {
namespace {

using Texts = std::vector<std::string>;

Texts texts_of(const Result<Batch>& batch) {
  Texts out;
  for (const LineGroup& group : batch.value().groups) {
    for (const Line& line : group.lines) out.push_back(line.text);
  }
  return out;
}

class Feeds : public ::testing::Test {
 protected:
  // As a new agent makes it.
  std::unique_ptr<TaskFeed> task_feed() {
    auto feed = std::make_unique<TaskFeed>(dir_.path(), record_, [this] { return sources_; });
    feed->refresh();
    return feed;
  }
  static std::string file(int number) { return std::format("a/alloc/logs/t.stdout.{}", number); }

  ScratchDirectory dir_;
  RecordFile record_{dir_.path(), "record"};
  std::vector<Source> sources_{{.alloc_id = "a", .task = "t"}};
};

TEST_F(Feeds, RestartsAndRotationsLoseAndRepeatNothing) {
  SeededRng rng(3);
  std::string output;
  Texts expected, got;
  for (int i = 0; i < 500; ++i) output += expected.emplace_back(std::to_string(i)) + "\n";

  int number = 0;
  for (size_t at = 0; at < output.size();) {
    const std::string piece = output.substr(at, 1 + rng.below(40));
    at += piece.size();
    if (at > piece.size() && rng.chance(1, 4)) ++number;
    dir_.append(file(number), piece);

    if (rng.chance(1, 3)) (void)task_feed()->next();  // read, but never delivered
    const auto feed = task_feed();
    std::ranges::copy(texts_of(feed->next()), std::back_inserter(got));
    ASSERT_TRUE(feed->checkpoint()().ok());
  }
  EXPECT_EQ(got, expected);
}

TEST_F(Feeds, ALateSaveLeavesOutWhatWasReadSince) {
  const auto feed = task_feed();
  dir_.append(file(0), "delivered\n");
  ASSERT_TRUE(feed->next().ok());
  const Feed::Save save = feed->checkpoint();
  dir_.append(file(0), "only read\n");
  ASSERT_TRUE(feed->next().ok());

  ASSERT_TRUE(save().ok());
  EXPECT_EQ(texts_of(task_feed()->next()), Texts{"only read"});
}

TEST_F(Feeds, LinesThatRotateAwayUnsentAreCounted) {
  const auto feed = task_feed();
  dir_.append(file(0), "sent\n");
  EXPECT_EQ(texts_of(feed->next()), Texts{"sent"});

  dir_.append(file(0), "1\n2\n");
  dir_.append(file(1), "3\n4\n5\n6\n7\n");
  dir_.append(file(2), "left\n");
  EXPECT_EQ(feed->stalled(), 0U);

  for (const int number : {0, 1}) std::filesystem::remove(dir_ / file(number));
  EXPECT_EQ(feed->stalled(), 7U);
  EXPECT_EQ(texts_of(feed->next()), Texts{"left"});
}

TEST_F(Feeds, LongLinesAreSplitAndAnEndedTaskNeedsNoLineBreak) {
  dir_.append(file(0), std::string(kLongestForwardedLine, 'x') + "rest");
  const auto feed = task_feed();
  EXPECT_EQ(texts_of(feed->next()), Texts{std::string(kLongestForwardedLine, 'x')});

  sources_[0].ended = true;
  feed->refresh();
  EXPECT_EQ(texts_of(feed->next()), Texts{"rest"});
}

TEST_F(Feeds, TheFixturesPositionOutlastsAnAgentThatListsNoTasksYet) {
  std::filesystem::copy("tests/data/logs-1/forwarding", dir_ / "record");
  dir_.append(file(3), "old\nnew\n");
  const std::vector<Source> later = std::exchange(sources_, {});
  const auto feed = task_feed();
  EXPECT_EQ(texts_of(feed->next()), Texts{});

  sources_ = later;
  feed->refresh();
  EXPECT_EQ(texts_of(feed->next()), Texts{"new"});
}

TEST_F(Feeds, TheKernelsLogResumesAndCountsGaps) {
  dir_.append("kmsg", "4,7,100,-;disk is slow\n");
  KernelFeed first(io::system_clock(), record_, dir_ / "kmsg");
  EXPECT_EQ(texts_of(first.next()), Texts{"disk is slow"});
  ASSERT_TRUE(first.checkpoint()().ok());

  KernelFeed second(io::system_clock(), record_, dir_ / "kmsg");
  EXPECT_EQ(texts_of(second.next()), Texts{});
  dir_.append("kmsg", "3,12,200,-;disk is gone\n");
  EXPECT_EQ(second.next()->dropped, 4U);
}

TEST(AgentFeed, DropsAndCountsTheOldestLines) {
  AgentFeed feed;
  for (int i = 0; i < 2000; ++i)
    feed.write({{}, log::Level::kWarn, std::string(1000, 'x') + std::to_string(i), "", {}});

  const Result<Batch> batch = feed.next();
  EXPECT_GT(batch->dropped, 0U);
  EXPECT_EQ(batch->dropped + texts_of(batch).size(), 2000U);
  EXPECT_TRUE(texts_of(batch).back().ends_with("x1999"));
}

TEST(Encoding, NamesAndLinesStayText) {
  const Receiver receiver{.labels = {{"job", "forged"}}};
  const LineGroup group{"a b/c", {{"job", "x\"]\n"}}, {{{1'000'001'999}, kSeverityError, "one\n<0>1 two"}}};
  EXPECT_EQ(
      syslog_messages(receiver, "n", {group}).at(0),
      R"(<27>1 1970-01-01T00:00:01.000001Z n a_b_c - - [steppe@32473 job="x\"\]\\x0a" node="n"] one\x0a<0>1 two)");

  const LineGroup twice{"t", {{"job", "j"}}, {{{5}, 0, "\""}, {{5}, 0, "\""}}};
  EXPECT_EQ(loki_push(receiver, "n", {twice}),
            R"({"streams":[{"stream":{"job":"j","node":"n"},"values":[["5","\""],["6","\""]]}]})");
}

TEST_F(Feeds, TimesRiseThroughABurstAndARestart) {
  dir_.append(file(0), std::string(3 * Batch::kMostLines, '\n'));

  WallTime last;
  for (int push = 0; push < 3; ++push) {
    const auto feed = task_feed();
    const Batch batch = feed->next().value();
    for (const Line& line : batch.groups.at(0).lines)
      ASSERT_LT(std::exchange(last, line.time).unix_ns, line.time.unix_ns);
    ASSERT_TRUE(feed->checkpoint()().ok());
  }
}

TEST(Encoding, EachPieceOfALongLineIsAWholeSyslogMessage) {
  SeededRng rng(5);
  for (int round = 0; round < 20; ++round) {
    std::string line, joined;
    for (uint64_t n = rng.below(12'000); n > 0; --n) line += std::array{"a", "\x01", "ä", "€", "😀"}.at(rng.below(5));

    for (const std::string& message : syslog_messages({}, "n", {{"t", {}, {{.text = line}}}})) {
      EXPECT_TRUE(message.size() <= kLongestSyslogMessage && message.starts_with("<30>1 ") && is_utf8(message));
      joined += message.substr(message.find("] ") + 2);
    }
    EXPECT_EQ(joined, plain_text(line));
  }
}

TEST(Encoding, AnEmptyAllocLabelLeavesItOut) {
  const LineGroup group{"t", {{"alloc", "a"}, {"job", "j"}}};
  EXPECT_TRUE(loki_push({.labels = {{"alloc", ""}, {"job", ""}}}, "n", {group}).contains(R"({"job":"j","node":"n"})"));
}

TEST(LokiRefusal, CountsOnlyTheNamedLinesAndQuotesNone) {
  const std::vector<LineGroup> sent{{"t", {}, {{{1}}, {{5'000'000'000}}, {{6'000'000'000}}}}};
  const Refusal old = read_loki_refusal(
      400, "s3cret has timestamp too old: x, oldest acceptable timestamp is: 1970-01-01T00:00:02Z\n", sent);
  EXPECT_EQ(old.lines, 1U);
  EXPECT_EQ(old.reason, "it answered 400: lines are older than it accepts");

  EXPECT_EQ(read_loki_refusal(400, "total ignored: 2 out of 3", sent).lines, 2U);
  EXPECT_EQ(read_loki_refusal(400, "total ignored: 99 out of 99", sent).lines, 3U);
  EXPECT_EQ(read_loki_refusal(400, "has 16 label names; limit 15", sent).lines, 3U);
}

TEST(Address, OnlyAllowedOriginsPass) {
  const Settings node{.allowed_receivers = {"tcp://logs.example", "https://*.example:443"}};
  for (const char* good : {"tcp://LOGS.example:514", "https://user:word@loki.example/api/prom/push"})
    EXPECT_TRUE(node.allows(Address::parse(good).value())) << good;
  for (const char* other : {"udp://logs.example", "tcp://logs.example:515", "https://a.example:443@other.test"})
    EXPECT_FALSE(node.allows(Address::parse(other).value())) << other;
  for (const char* bad :
       {"", "tcp", "tcp://", "unix:///x", "tcp://a:0", "http://a/v1/jobs", "http://a/x?y=/push", "http://a#.example"})
    EXPECT_EQ(Address::parse(bad).error().code(), Code::kInvalid) << bad;
}

TEST(Address, AnOriginParsesToItself) {
  SeededRng rng(4);
  for (int round = 0; round < 5000; ++round) {
    std::string text = rng.chance(1, 2) ? "tcp://" : "http://";
    for (uint64_t n = rng.below(8); n > 0; --n) text += "aB1.:[]@/"[rng.below(9)];
    if (const auto address = Address::parse(text); address.ok())
      EXPECT_EQ(Address::parse(address->origin()).value().origin(), address->origin());
  }
}

}  // namespace
}  // namespace steppe::logs
