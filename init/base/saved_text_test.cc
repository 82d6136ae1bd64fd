#include "init/base/saved_text.h"

#include <gtest/gtest.h>

namespace steppe {
namespace {

using std::string_view_literals::operator""sv;

TEST(SavedText, EachByteOrderMarkGivesTheSameText) {
  for (const auto saved : {"é\r\n😀"sv, "\xef\xbb\xbfé\r\n😀"sv, "\xff\xfe\xe9\0\r\0\n\0\x3d\xd8\0\xde"sv,
                           "\xfe\xff\0\xe9\0\r\0\n\xd8\x3d\xde\0"sv})
    EXPECT_EQ(decode_text("f", saved).value(), "é\r\n😀");
}

TEST(SavedText, ASignedFileKeepsItsBytes) {
  EXPECT_EQ(decode_text("f", "\xef\xbb\xbfk", ByteOrderMark::kKeep).value(), "\xef\xbb\xbfk");
  EXPECT_EQ(decode_text("f", "\xff\xfek\0"sv, ByteOrderMark::kKeep).value(), "k");
}

TEST(SavedText, WhatIsNoTextIsRefusedWithItsLine) {
  // Latin-1, NUL, an odd byte, a high surrogate before a letter and at the end, and a low surrogate.
  for (const auto saved : {"a\n# gr\xfcn\n"sv, "\nk\0=\0"sv, "\xff\xfe\n\0k"sv, "\xff\xfe\n\0\0\xd8k\0"sv,
                           "\xff\xfe\n\0\0\xd8"sv, "\xff\xfe\n\0\0\xdck\0"sv}) {
    EXPECT_EQ(decode_text("f", saved).error().message(),
              "f: line 2 is not text in UTF-8: check that this is the right file, and save it as UTF-8");
  }
}

TEST(SavedText, ATokenLosesWhatIsAroundIt) {
  for (const char* pasted : {"k-y", " k-y\r\n", "\xef\xbb\xbfk-y", "\"k-y\"\n", "“ k-y”\u00a0"})
    EXPECT_EQ(bare_token(pasted), "k-y");

  EXPECT_EQ(bare_token("\""), "\"");
  EXPECT_EQ(bare_token("k\ny"), "k\ny");
  EXPECT_EQ(unwrapped_token("'k\r\n \u00a0y'"), "ky");
}

}  // namespace
}  // namespace steppe
