#include "agent/cli/core/context.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

TEST(Refusal, OfAProxyWhoseAgentIsAwayIsTemporary) {
  const auto code_of = [](int status) { return refusal(http::Response::text(status, "")).code(); };
  for (const int status : {429, 500, 502, 503, 504}) EXPECT_EQ(code_of(status), Code::kUnavailable) << status;
  for (const int status : {400, 403, 501}) EXPECT_EQ(code_of(status), Code::kInvalid) << status;
}

TEST(Refusal, HasAPlainForm) {
  const auto of = [](const char* body) { return std::string(refusal(http::Response::text(400, body)).message()); };
  EXPECT_EQ(with_plain_refusals("a: " + of("b (c)") + "; " + of("d") + " (e)"),
            "a: b (c) (HTTP 400); d (HTTP 400) (e)");
  EXPECT_EQ(with_plain_refusals(of("no \"(\"")), "no \"(\" (HTTP 400)");
  EXPECT_EQ(with_plain_refusals(of("missing ): (")), "missing ): ( (HTTP 400)");
  EXPECT_EQ(with_plain_refusals(of("")), "the agent gave no reason (HTTP 400)");
  EXPECT_EQ(with_plain_refusals("Unexpected response code: 400 (cut"), "cut (HTTP 400)");
}

}  // namespace
}  // namespace steppe::cli
