#include "agent/cli/core/terminal_text.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

TEST(TerminalText, EscapesWhatATerminalWouldActOn) {
  EXPECT_EQ(for_terminal("grün\t€\r\n"), "grün\t€\r\n");
  EXPECT_EQ(for_terminal("a\x1b]0;title\x07\rb"), R"(a\x1b]0;title\x07\x0db)");
  EXPECT_EQ(for_terminal("\x9b \xc2"), R"(\x9b \xc2)");
  EXPECT_EQ(for_terminal("\x1b[1m\x1b[8m", Colours::kOwn), "\x1b[1m\\x1b[8m");
  EXPECT_EQ(for_terminal("\x1b[1m"), "\\x1b[1m");
}

TEST(TerminalText, JsonKeepsItsMeaning) { EXPECT_EQ(for_terminal("\"\x7f\xc2\x9b\""), R"("\u007f\u009b")"); }

TEST(TerminalText, AnyBytesBecomeHarmlessText) {
  SeededRng rng(1);
  for (int round = 0; round < 2000; ++round) {
    std::string bytes(rng.below(12), '\0');
    for (char& byte : bytes) byte = static_cast<char>(rng.below(256));

    const std::string shown = for_terminal(bytes);
    ASSERT_TRUE(is_utf8(shown));
    ASSERT_EQ(shown.find_first_of("\x1b\x07\x08\x7f"), std::string::npos);
    ASSERT_EQ(for_terminal(shown), shown);
  }
}

}  // namespace
}  // namespace steppe::cli
