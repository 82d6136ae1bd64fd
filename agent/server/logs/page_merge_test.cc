#include "agent/server/logs/page_merge.h"

#include <gtest/gtest.h>

namespace steppe::server {
namespace {

std::vector<schema::OutputLine> lines_at(const std::vector<int64_t>& times) {
  std::vector<schema::OutputLine> lines(times.size());
  for (size_t i = 0; i < times.size(); ++i) lines[i].set_time(times[i]);
  return lines;
}

std::vector<int64_t> drained(PageMerge& merge) {
  schema::OutputFrame frame;
  merge.drain(frame);
  std::vector<int64_t> times;
  for (const schema::OutputLine& line : frame.lines()) times.push_back(line.time());
  return times;
}

TEST(PageMerge, HoldsLinesBackUntilNoPageCanPrecedeThem) {
  const schema::OutputPage more;
  PageMerge merge;
  merge.add("a", lines_at({1, 4}), &more);
  merge.add("b", lines_at({2, 3, 7}), nullptr);
  merge.add("c", {}, nullptr);
  EXPECT_EQ(drained(merge), (std::vector<int64_t>{1, 2, 3, 4}));
  EXPECT_TRUE(merge.take_due().contains("a"));

  merge.add("a", lines_at({5}), &more);
  EXPECT_EQ(drained(merge), std::vector<int64_t>{5});
  EXPECT_EQ(merge.take_due().size(), 1U);

  // The node has not answered.
  EXPECT_EQ(drained(merge), std::vector<int64_t>{7});
  EXPECT_TRUE(merge.is_done());
}

}  // namespace
}  // namespace steppe::server
