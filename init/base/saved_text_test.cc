#include "init/base/saved_text.h"

#include <gtest/gtest.h>

namespace steppe {
namespace {

TEST(SavedText, EachByteOrderMarkGivesTheSameText) {
  using std::string_view_literals::operator""sv;
  for (const auto saved : {"ké"sv, "\xef\xbb\xbfké"sv, "\xff\xfek\0\xe9\0"sv, "\xfe\xff\0k\0\xe9"sv})
    EXPECT_EQ(as_plain_utf8(saved), "ké");
}

}  // namespace
}  // namespace steppe
