#include "init/base/saved_text.h"

#include <gtest/gtest.h>

namespace steppe {
namespace {

TEST(SavedText, EachByteOrderMarkGivesTheSameText) {
  using std::string_view_literals::operator""sv;
  for (const auto saved : {"ké"sv, "\xef\xbb\xbfké"sv, "\xff\xfek\0\xe9\0"sv, "\xfe\xff\0k\0\xe9"sv})
    EXPECT_EQ(as_plain_utf8(saved), "ké");
}

TEST(SavedText, ATokenLosesWhatIsAroundIt) {
  for (const char* pasted : {"k-y", " k-y\r\n", "\xef\xbb\xbfk-y", "\"k-y\"\n", "“ k-y”\u00a0", "\xff\xfek-y\r"})
    EXPECT_EQ(bare_token(pasted), "k-y");

  EXPECT_EQ(bare_token("\""), "\"");
  EXPECT_EQ(bare_token("k\ny"), "k\ny");
  EXPECT_EQ(unwrapped_token("'k\r\n \u00a0y'"), "ky");
}

}  // namespace
}  // namespace steppe
