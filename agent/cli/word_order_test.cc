#include "agent/cli/word_order.h"

#include <gtest/gtest.h>

#include "agent/cli/core/command.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

std::string reordered(std::string_view command, std::string_view line) {
  const std::vector<std::string_view> words = split(line, ' ');
  const OrderedWords out =
      put_options_first(command, {{"purge", kSwitch, ""}, {"task", kText, ""}}, {words.begin(), words.end()});
  return out.asks_for_help ? "help" : join(out.words, " ");
}

TEST(WordOrder, OptionsMayFollowNames) {
  EXPECT_EQ(reordered("job stop", "a --task t b -purge c -task=u d"), "--task t -purge -task=u -- a b c d");
  EXPECT_EQ(reordered("job stop", "a -- -purge --"), "-- a -purge --");
  EXPECT_EQ(reordered("job stop", "a -task -- -task -h"), "-task -- -task -h -- a");
  EXPECT_EQ(reordered("job stop", "a -task"), "-task");
  EXPECT_EQ(reordered("job stop", "a -help"), "help");
  EXPECT_EQ(reordered("job scale", "- -1"), "-- - -1");
}

TEST(WordOrder, AProgramKeepsItsWords) {
  EXPECT_EQ(reordered("alloc exec", "id -task t ls -h -task -- x"), "-task t -- id ls -h -task -- x");
  EXPECT_EQ(reordered("alloc exec", "id -- ls -l"), "-- id ls -l");
  EXPECT_EQ(reordered("machine debug", "ls -l"), "-- ls -l");
}

TEST(WordOrder, KnowsEveryCommandThatRunsAProgram) {
  for (const Command& command : commands()) {
    if (command.run == nullptr) continue;

    const size_t at = command.arguments.find("command");
    std::optional<size_t> names;
    if (at != std::string_view::npos) names = std::ranges::count(command.arguments.substr(0, at), '>');
    EXPECT_EQ(names_before_program(command.name), names) << command.name;
  }
}

}  // namespace
}  // namespace steppe::cli
