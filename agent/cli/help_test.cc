#include "agent/cli/help.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "agent/cli/core/shared_flags.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

std::vector<std::string> help_words(std::string_view text, char separator = ' ') {
  std::vector<std::string> words;
  for (const std::string_view word : split(text, separator)) {
    if (!word.empty()) words.emplace_back(trim(word));
  }
  return words;
}

const Command* command_named(std::string_view name) {
  const auto found = std::ranges::find(commands(), name, &Command::name);
  return found == commands().end() ? nullptr : &*found;
}

TEST(Help, OpensWithCommandsThatHaveExamplesAndGroupsTheRest) {
  int first_commands = 0;
  std::multiset<std::string> grouped{"license", "recommendation", "sentinel"};
  for (const std::string& line : help_words(help_of_all("steppe"), '\n')) {
    const size_t gap = line.find("  ");
    if (gap == std::string::npos) continue;

    if (const Command* command = command_named(line.substr(0, gap))) {
      ++first_commands;
      EXPECT_TRUE(help_of(*command, "steppe").contains("\nExamples:\n")) << line;
    } else {
      for (const std::string& name : help_words(line.substr(gap), ',')) grouped.insert(name);
    }
  }

  std::multiset<std::string> all{"agent"};
  for (const Command& command : commands()) {
    if (!command.name.contains(' ')) all.emplace(command.name);
  }
  EXPECT_EQ(first_commands, 12);
  EXPECT_EQ(grouped, all);
}

TEST(Help, TheIndexHasAliasesAndEnterpriseCommands) {
  for (const char* line : {"\n    agent ", "\n    job ", "\n    run ", "\n    sentinel "})
    EXPECT_TRUE(command_index("steppe").contains(line)) << line;
}

TEST(Help, ExamplesUseOptionsThatExist) {
  for (const Example& example : examples()) {
    const Command* command = command_named(example.command);
    ASSERT_NE(command, nullptr) << example.command;
    EXPECT_TRUE(Flags::parse(with(common_flags(), command->flags), help_words(example.words)).ok()) << example.words;
  }
}

TEST(Listings, AreCalledListAndHaveJson) {
  for (const Command& command : commands()) {
    const bool lists = command.name.contains(" list") || command.summary.starts_with("list ");
    if (!lists || command.run == nullptr || command.name.starts_with("sentinel")) continue;

    EXPECT_TRUE(std::ranges::contains(command.flags, "json", &Spec::name)) << command.name;
    if (!command.name.ends_with(" status")) continue;
    const std::string group(command.name.substr(0, command.name.rfind(' ')));
    EXPECT_NE(command_named(group + " list"), nullptr) << group;
  }
}

}  // namespace
}  // namespace steppe::cli
