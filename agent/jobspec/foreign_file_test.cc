#include "agent/jobspec/foreign_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace steppe::jobspec {
namespace {

TEST(ForeignFile, IsNamedForWhatItIs) {
  using testing::HasSubstr;
  EXPECT_THAT(advice_on_foreign_file("# shop\nservices:\n  web:\n    image: ${I}\n"), HasSubstr("is a Compose file"));
  EXPECT_THAT(advice_on_foreign_file("apiVersion: v1\nkind: Pod\n"), HasSubstr("Kubernetes"));
  EXPECT_THAT(advice_on_foreign_file("FROM alpine\nRUN true\n"), HasSubstr("Dockerfile"));
  EXPECT_THAT(advice_on_foreign_file("web:\n  image: nginx\n"), HasSubstr("YAML"));
  EXPECT_EQ(advice_on_foreign_file("job \"a\" {\n data = <<E\nservices:\nE\n"), "");
}

}  // namespace
}  // namespace steppe::jobspec
