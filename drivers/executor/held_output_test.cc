#include "drivers/executor/program/held_output.h"

#include <gtest/gtest.h>

#include <string>

#include "init/base/rng.h"

namespace steppe::executor {
namespace {

constexpr int64_t kOneSecondNs = 1'000'000'000;

// Uses HeldOutput as the executor does. Its times are seconds.
struct Holder {
  explicit Holder(int64_t interval) { held.begin(interval * kOneSecondNs, 0); }

  void drain(int64_t now) {
    ++writes;
    held.drain(now * kOneSecondNs, [this](int, const char* data, size_t size, int64_t) { file.append(data, size); });
  }
  void print(int64_t now, const std::string& text) {
    if (held.due_at() != 0 && now * kOneSecondNs >= held.due_at()) drain(now);
    if (held.hold(0, text.data(), text.size(), now, now * kOneSecondNs)) return;

    drain(now);
    file += text;
  }

  HeldOutput held;
  std::string file;
  int writes = 0;
};

TEST(HeldOutput, ALineEachTenSecondsIsWrittenOnceInAnInterval) {
  Holder holder(300);
  for (int64_t now = 0; now < 60; now += 10) holder.print(now, "x");
  EXPECT_EQ(holder.file, "xxxxxx");

  holder.writes = 0;
  for (int64_t now = 60; now < 3660; now += 10) holder.print(now, "x");
  EXPECT_EQ(holder.writes, 12);
}

TEST(HeldOutput, ARareLineAndOneThatSomebodyReadsAreWrittenAtOnce) {
  Holder holder(300);
  holder.print(1000, "a");
  holder.print(1001, "b");
  EXPECT_EQ(holder.file, "a");

  holder.held.hold_none_before(1010 * kOneSecondNs);
  holder.print(1002, "c");
  holder.print(1010, "d");
  EXPECT_EQ(holder.file, "abc");
}

TEST(HeldOutput, TheFileIsTheStreamWhateverTheSizes) {
  SeededRng rng(1);
  Holder holder(300);
  std::string stream;
  for (int64_t round = 0; round < 5000; ++round) {
    const std::string text(1 + rng.below(round % 2000 < 1000 ? 5 : 16'000), static_cast<char>('a' + round % 26));
    holder.print(round / 4, text);
    stream += text;
  }
  holder.drain(0);
  EXPECT_TRUE(holder.file == stream);
}

}  // namespace
}  // namespace steppe::executor
