#include <gtest/gtest.h>
#include <re2/re2.h>

#include <format>

#include "agent/logs/kept_logs.h"
#include "agent/logs/marks.h"
#include "agent/logs/pages.h"
#include "agent/logs/pattern.h"
#include "agent/logs/search.h"
#include "drivers/executor/program/log_file.h"
#include "init/base/rng.h"
#include "init/base/text.h"
#include "tests/support/scratch_directory.h"

namespace steppe::logs {
namespace {

using Texts = std::vector<std::string>;
const std::string kAlloc = "11111111-2222-3333-4444-555555555555";
constexpr int64_t kStart = 1'700'000'000'000'000'000, kMillisecond = 1'000'000;

// A task "t" whose output goes through the executor's own code.
class TaskOutput : public ::testing::Test {
 protected:
  TaskOutput() { request_.mutable_search()->set_limit(kMostLines); }

  void start(uint64_t file_size, uint32_t files = 10'000) {
    const auto allocs = kernel::Beneath::at(dir_.path());
    for (const char* path : {"/alloc/logs", "/t/private"})
      ASSERT_TRUE(allocs->make_directories(kAlloc + path, 0700).ok());
    logs_ = *allocs->open_directory(kAlloc + "/alloc/logs");
    private_ = *allocs->open_directory(kAlloc + "/t/private");

    for (const int i : {0, 1}) {
      streams_[i].close();
      streams_[i] = {};
      streams_[i].times().place(private_.get(), i == 0 ? "log-times.stdout." : "log-times.stderr.");
      ASSERT_EQ(streams_[i].open(logs_.get(), i == 0 ? "t.stdout." : "t.stderr.", 0, files, file_size), 0);
    }
  }

  void write(int64_t ms, const std::string& text, size_t stream = 0) {
    streams_[stream].write(text.data(), text.size(), kStart + ms * kMillisecond);
  }

  // "MILLISECOND TEXT" of each line.
  Texts find() {
    for (executor::LogFile& stream : streams_) stream.times().flush();
    const std::vector<Source> sources{{.alloc_id = kAlloc, .task = "t"}};
    const auto is_late = [this] { return late_; };
    if (request_.has_page()) reply_ = read_page(dir_.path(), sources, request_, is_late);
    else reply_ = search(dir_.path(), sources, request_, is_late).value();
    if (reply_.has_next_page()) *request_.mutable_page() = reply_.next_page();
    else request_.clear_page();
    *request_.mutable_positions() = reply_.positions();

    Texts out;
    for (const auto& line : reply_.frame().lines())
      out.push_back(std::format("{} {}", (line.time() - kStart) / kMillisecond, line.text()));
    return out;
  }

  ScratchDirectory dir_;
  kernel::Fd logs_, private_;
  executor::LogFile streams_[2];
  schema::NodeOutputRequest request_;
  schema::NodeOutputReply reply_;
  bool late_ = false;
};

TEST_F(TaskOutput, AnySearchEqualsAFilterOfWhatWasWritten) {
  SeededRng rng(1);
  start(30'000);
  Texts written;
  for (int64_t ms = 0; ms < 4000; ++ms) {
    const std::string line = std::string(rng.below(200), 'x') + (rng.chance(1, 3) ? "needle" : "");
    const size_t stream = rng.below(2), cut = rng.below(line.size() + 1);
    write(ms, line.substr(0, cut), stream);
    write(ms, line.substr(cut) + "\n", stream);
    written.push_back(std::format("{} {}", ms, line));
  }
  ASSERT_EQ(find(), written);

  for (int round = 0; round < 30; ++round) {
    const int64_t since = rng.below(4000), until = since + rng.below(4000 - since), limit = 1 + rng.below(500);
    request_.set_since(kStart + since * kMillisecond);
    request_.set_until(kStart + until * kMillisecond);
    request_.mutable_search()->set_pattern("needle$");
    request_.mutable_search()->set_limit(limit);

    Texts expected(written.begin() + since, written.begin() + until + 1);
    std::erase_if(expected, [](const std::string& line) { return !line.ends_with("needle"); });
    const int64_t surplus = std::max<int64_t>(0, std::ssize(expected) - limit);
    ASSERT_EQ(find(), Texts(expected.begin() + surplus, expected.end()));
    EXPECT_EQ(reply_.frame().truncated(), surplus > 0);
  }
}

TEST_F(TaskOutput, PagesHaveEachLineOnceAlsoWithinOneMillisecond) {
  SeededRng rng(2);
  start(3000);
  Texts written;
  for (int64_t i = 0; i < 2000; ++i) {
    const std::string line = std::string(rng.chance(1, 50) ? 2000 : rng.below(20), 'x') + std::to_string(i);
    write(i / 100, line + "\n", i / 100 % 2);
    written.push_back(std::format("{} {}", i / 100, line));
  }

  for (const uint64_t tail : {kAllLines, uint64_t{2001}, uint64_t{1234}, uint64_t{0}}) {
    for (const uint64_t most : {1U, 7U, 5000U}) {
      request_.clear_positions();
      request_.mutable_page()->set_tail(tail);
      request_.mutable_page()->set_most_lines(most);

      Texts read;
      while (request_.has_page()) {
        const Texts page = find();
        ASSERT_LE(page.size(), most);
        read.insert(read.end(), page.begin(), page.end());
      }
      ASSERT_EQ(read, Texts(written.end() - std::min<uint64_t>(tail, written.size()), written.end()));
    }
  }
}

TEST_F(TaskOutput, PagesEndWhereTheLogDidAndAFollowerGoesOnThere) {
  start(1000);
  write(1, "old\n");
  write(2, "one\ntwo\n");
  request_.set_since(kStart + 2 * kMillisecond);
  request_.mutable_search()->set_follow(true);
  request_.mutable_page()->set_tail(kAllLines);
  EXPECT_EQ(find(), Texts{"2 one"});

  write(3, "three\n");
  EXPECT_EQ(find(), Texts{"2 two"});
  EXPECT_FALSE(request_.has_page());
  EXPECT_EQ(find(), Texts{"3 three"});
}

TEST_F(TaskOutput, TimesSurviveARestartATornMarkAndAClockStep) {
  start(1000);
  write(10, "a\nb\n");
  streams_[0].close();
  dir_.append(kAlloc + "/t/private/log-times.stdout.0", "\x05\x83");

  start(1000);
  write(9000, "c\n");
  write(20, "d\n");
  EXPECT_EQ(find(), (Texts{"10 a", "10 b", "20 c", "20 d"}));
}

TEST_F(TaskOutput, TimesAreRotatedWithTheirFiles) {
  start(4, 2);
  for (int ms = 0; ms < 9; ++ms) write(ms, "abc\n");
  EXPECT_EQ(find(), (Texts{"7 abc", "8 abc"}));
  EXPECT_EQ(kernel::Beneath::at(dir_ / kAlloc)->list("t/private")->size(), 2U);
}

TEST_F(TaskOutput, FollowingGivesEachLineOnceAndAPromptAfterAPause) {
  start(8);
  request_.mutable_search()->set_follow(true);
  write(1, "one\ntw");
  EXPECT_EQ(find(), Texts{"1 one"});

  write(2, "o\nthree\nname?");
  EXPECT_EQ(find(), (Texts{"2 two", "2 three"}));
  EXPECT_EQ(find(), Texts{"2 name?"});
  EXPECT_EQ(find(), Texts{});
}

TEST_F(TaskOutput, TheMarksOfAnEarlierReleaseAreUsed) {
  dir_.append(kAlloc + "/t/private/log-times",
              *kernel::Beneath::at(".")->read("tests/data/log-times-1", Bytes::kib(1)));
  dir_.append(kAlloc + "/alloc/logs/t.stderr.0", "failed\n");
  EXPECT_EQ(find(), Texts{"1500 failed"});
}

TEST_F(TaskOutput, NoLinkIsFollowedAndATimeLimitIsReported) {
  start(1000);
  write(1, "public\n");
  dir_.append(kAlloc + "/t/secrets/key", "secret\n");
  std::filesystem::create_symlink("../../t/secrets/key", dir_ / (kAlloc + "/alloc/logs/t.stdout.1"));
  EXPECT_EQ(find(), Texts{"1 public"});

  late_ = true;
  EXPECT_EQ(find(), Texts{});
  EXPECT_TRUE(reply_.incomplete().contains("time limit"));
}

TEST_F(TaskOutput, TheNewestFilesAreKeptWithTheirTimes) {
  start(4);
  for (int ms = 0; ms < 9; ++ms) write(ms, "abc\n");
  streams_[0].close();
  schema::KeptOutputRecord record;
  record.add_tasks("t");
  ASSERT_TRUE(keep_logs(dir_.path(), kAlloc, record, Bytes{12}).ok());
  std::filesystem::remove_all(dir_ / kAlloc);
  dir_.append(".logs/unfinished.part/about", "");

  EXPECT_EQ(find(), (Texts{"6 abc", "7 abc", "8 abc"}));
  EXPECT_EQ(read_kept_logs(dir_.path())->size(), 1U);
  EXPECT_FALSE(std::filesystem::exists(dir_ / ".logs/unfinished.part"));
}

TEST_F(TaskOutput, TheFixtureOfKeptLogsIsRead) {
  std::filesystem::copy("tests/data/logs-1/kept", dir_ / ".logs", std::filesystem::copy_options::recursive);
  EXPECT_EQ(read_kept_logs(dir_.path())->at(kAlloc).job_id(), "web");
  EXPECT_EQ(find(), (Texts{"0 one", "250 two", "9000 three"}));
}

TEST(KeptLogs, TheOldestAndTheOversizedGo) {
  KeptRecords records;
  for (const auto& [id, at, bytes] : {std::tuple{"a", 1, 10}, {"b", 2, 10}, {"c", 3, 10}, {"huge", 4, 100}}) {
    records[id].set_kept_at(at);
    records[id].set_disk_bytes(bytes);
  }
  EXPECT_EQ(kept_logs_to_remove(records, {130}, {1}), Texts{});
  EXPECT_EQ(kept_logs_to_remove(records, {130}, {3}), (Texts{"a", "b"}));
  EXPECT_EQ(kept_logs_to_remove(records, {25}, {0}), (Texts{"huge", "a"}));
}

TEST(Pattern, SelectsWhatRe2SelectsLineByLine) {
  const Texts parts = {"ab",   "Ba",  "abc",     "c",          "|",        ".",   ".*", "^",   "$",   "(?i)",
                       "[^a]", "\\s", "(ab|ca)", "[a-c][a-c]", "[a-d]{3}", "\\d", "b?", "\\A", "\\b", "é"};
  const Texts letters = {"a", "b", "c", "B", "1", " ", "\n", "É"};
  SeededRng rng(2);
  for (int round = 0; round < 2000; ++round) {
    std::string expression, text;
    for (uint64_t n = rng.below(5); n > 0; --n) expression += parts[rng.below(parts.size())];
    for (uint64_t n = rng.below(400); n > 0; --n) text += letters[rng.below(letters.size())];

    const RE2 reference(expression);
    std::vector<std::string_view> expected = split(text, '\n');
    std::erase_if(expected, [&](std::string_view line) { return !RE2::PartialMatch(std::string(line), reference); });
    const std::string whole = text + "\n";
    ASSERT_EQ(Pattern::compile(expression)->matching_lines(whole), expected) << expression;
  }
}

TEST(Pattern, NeverBacktracksAndRefusesWhatWouldHaveTo) {
  EXPECT_TRUE(Pattern::compile("^(a+)+$")->matching_lines(std::string(100'000, 'a') + "!").empty());
  for (const std::string& bad : Texts{"(", "(a)\\1", ".{1000}.{1000}", std::string(2000, 'a')})
    EXPECT_EQ(Pattern::compile(bad).error().code(), Code::kInvalid);
}

TEST(PlainText, HasNoControlCharactersAndExcerptsAreBounded) {
  EXPECT_EQ(plain_text("\x1b[1;31mred\x1b[0m\t\x1b[2J\xc2\x9b\xff\r"), "red\t\\x1b[2J\\x9b\uFFFD");
  EXPECT_EQ(failure_excerpt("first" + std::string(20, '\n') + "last\n"), std::string(19, '\n') + "last");
  EXPECT_EQ(failure_excerpt("a\n" + std::string(2047, 'x') + "é"), std::string(2047, 'x'));
}

}  // namespace
}  // namespace steppe::logs
