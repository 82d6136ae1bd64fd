#include "agent/cli/core/input_file.h"

#include <gmock/gmock.h>

namespace steppe::cli {
namespace {

using testing::HasSubstr;

TEST(InputFile, NeverRepeatsASecretThatWasGivenAsItsFile) {
  const Result<std::string> read = read_secret_file("-key", "/no/Sesame7", Bytes::kib(1), Input::kText);
  EXPECT_EQ(read.error().message(), "-key needs a readable file, or - for standard input: No such file or directory");
}

TEST(InputFile, NamesALineBreakInAToken) {
  EXPECT_TRUE(check_token("a-b").ok());
  EXPECT_THAT(check_token("a\r\nb").error().message(), HasSubstr("the token has a line break"));
  EXPECT_THAT(check_token("\xff\xfek").error().message(), HasSubstr("save the file that it is from as UTF-8"));
}

}  // namespace
}  // namespace steppe::cli
