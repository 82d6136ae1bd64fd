#include "agent/cli/command_names.h"

#include <gtest/gtest.h>

#include "agent/cli/core/command.h"
#include "init/base/text.h"

namespace steppe::cli::command_names_test {

TEST(CommandNames, EachRemovalHasThreeSpellings) {
  int removals = 0;
  for (const Command& command : commands()) {
    const auto parts = split(command.name, ' ');
    if (parts.back() != "delete" && parts.back() != "remove") continue;

    ++removals;
    std::vector<std::string> words(parts.begin(), parts.end());
    for (const char* verb : {"delete", "remove", "rm"}) {
      words.back() = verb;
      EXPECT_EQ(find_command(words).command, &command) << command.name << " as " << verb;
    }
  }
  EXPECT_GT(removals, 20);
}

TEST(CommandNames, AnArgumentIsNoSpelling) {
  EXPECT_EQ(find_command({"job", "stop", "rm"}).words, 2U);
  EXPECT_EQ(find_command({"job", "rm"}).command->run, nullptr);
}

TEST(CommandNames, NomadsAreNotOwn) {
  for (const char* name : {"login", "job run", "var put", "operator snapshot save"}) EXPECT_FALSE(is_own_command(name));
  for (const char* name : {"log search", "health", "job home keep"}) EXPECT_TRUE(is_own_command(name));
}

}  // namespace steppe::cli::command_names_test
