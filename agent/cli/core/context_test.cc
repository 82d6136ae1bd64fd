#include "agent/cli/core/context.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

TEST(Refusal, OfAProxyWhoseAgentIsAwayIsTemporary) {
  const auto code_of = [](int status) { return refusal(http::Response::text(status, "")).code(); };
  for (const int status : {429, 500, 502, 503, 504}) EXPECT_EQ(code_of(status), Code::kUnavailable) << status;
  for (const int status : {400, 403, 501}) EXPECT_EQ(code_of(status), Code::kInvalid) << status;
}

}  // namespace
}  // namespace steppe::cli
