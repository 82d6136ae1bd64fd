#include "agent/lib/shell/shell_words.h"

#include <gtest/gtest.h>

namespace steppe {
namespace {

TEST(ShellWords, QuotesOnlyWhatNeedsIt) {
  const std::pair<const char*, const char*> table[] = {{"a/b-1.c", "a/b-1.c"},
                                                       {"", "''"},
                                                       {"=ls", "'=ls'"},
                                                       {"web server", "'web server'"},
                                                       {"r&d$(id)", "'r&d$(id)'"},
                                                       {"it's", R"('it'\''s')"},
                                                       {"süd", "'süd'"}};
  for (const auto& [text, word] : table) {
    EXPECT_EQ(shell_word(text), word);
    EXPECT_EQ(shell_quoted(text), word);
  }
}

TEST(ShellWords, AWordInASentenceHasNothingThatADisplayChanges) {
  EXPECT_EQ(shell_word("a`b'"), R"($'a\140b\047')");
  EXPECT_EQ(shell_word("a  b"), R"($'a\040\040b')");
  EXPECT_EQ(shell_word("a\n\\\xff"), R"($'a\012\134\377')");
  EXPECT_EQ(shell_quoted("a\nb"), "'a\nb'");
}

}  // namespace
}  // namespace steppe
