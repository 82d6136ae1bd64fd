#include "agent/cli/core/input_file.h"

#include <gmock/gmock.h>

namespace steppe::cli {
namespace {

using std::string_literals::operator""s;
using testing::HasSubstr;

std::string decoded_as(Input kind, const std::string& bytes) {
  const Result<std::string> text = decode_input("f", bytes, kind);
  return text.ok() ? *text : "refused: " + text.error().message();
}

TEST(InputFile, TakesWhatWindowsSaves) {
  for (const Input kind : {Input::kText, Input::kValue, Input::kLooseText}) {
    for (const std::string& saved : {"é\r\n"s, "\xef\xbb\xbfé\r\n"s, "\xff\xfe\xe9\0\r\0\n\0"s})
      EXPECT_EQ(decoded_as(kind, saved), "é\r\n");
  }
  EXPECT_EQ(decoded_as(Input::kToken, "\xff\xfe \0k\0\r\0\n\0"s), "k");
}

TEST(InputFile, OnlyTheCommentsOfAPolicyMayBeInLatin1) {
  EXPECT_EQ(decoded_as(Input::kPolicy, "# gr\xfcn\r\na = \"é\" // \"\xe9\n/* \xe9\n\xe9 */ # é"),
            "# grün\r\na = \"é\" // \"é\n/* é\né */ # é");
  for (const char* policy : {"\npath \"a/*\xfc\" {}", "/**/\na = \"\\\"# \xfc\""})
    EXPECT_THAT(decoded_as(Input::kPolicy, policy), HasSubstr("line 2 is not text in UTF-8"));
  for (const char* cut : {"/*", "/*/", "\"\\", "#"}) EXPECT_EQ(decoded_as(Input::kPolicy, cut), cut);
}

TEST(InputFile, KeepsWhatIsSignedOrBinary) {
  EXPECT_EQ(decoded_as(Input::kSource, "\xef\xbb\xbfk"), "\xef\xbb\xbfk");
  EXPECT_EQ(decoded_as(Input::kSource, "\xff\xfek\0"s), "k");
  EXPECT_EQ(decoded_as(Input::kBytes, "\xff\xfek\0\x80"s), "\xff\xfek\0\x80"s);
  EXPECT_EQ(decoded_as(Input::kValue, " k\0\n"s), " k\0\n"s);
}

TEST(InputFile, RefusesWhatItWouldDamage) {
  EXPECT_THAT(decoded_as(Input::kText, "a\n# gr\xfcn\n"), HasSubstr("f: line 2 is not text in UTF-8"));
  EXPECT_THAT(decoded_as(Input::kText, "k\0=\0"s), HasSubstr("f: line 1 is not text"));
  EXPECT_THAT(decoded_as(Input::kValue, "\x89PNG"), HasSubstr("base64"));
  EXPECT_THAT(decoded_as(Input::kValue, "\xff\xfek\0k"s), HasSubstr("middle of a character"));
  EXPECT_THAT(decoded_as(Input::kValue, "\xff\xfe\0\xd8"s), HasSubstr("is not text"));
}

TEST(InputFile, NeverRepeatsASecretThatWasGivenAsItsFile) {
  const Result<std::string> read = read_secret_file("-key", "/no/Sesame7", Bytes::kib(1), Input::kToken);
  EXPECT_EQ(read.error().message(), "-key needs a readable file, or - for standard input: No such file or directory");
}

TEST(InputFile, NamesALineBreakInAToken) {
  EXPECT_TRUE(check_token("a-b").ok());
  EXPECT_THAT(check_token("a\r\nb").error().message(), HasSubstr("the token has a line break"));
}

}  // namespace
}  // namespace steppe::cli
