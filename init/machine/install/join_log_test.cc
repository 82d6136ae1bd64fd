#include "init/machine/install/join_log.h"

#include <gtest/gtest.h>

namespace steppe::install {
namespace {

TEST(JoinLog, HasNoSecrets) {
  const std::string document = R"(version = 1
identity { hostname = "rented-1" }
agent {
  cluster {
    bootstrap_token = "5d3c1c0e-secret"
  }
}
)";
  const std::string log =
      "rented-1 refuses 5d3c1c0e-secret, and 5d3c1c0e-secret again\n"
      "machine: maintenance: code ABCD-EFGH\n"
      "token=\"steppe1-client-AAAA\" is spent, as is steppe1-server-BBBB";

  EXPECT_EQ(without_secrets(log, document),
            "rented-1 refuses (hidden), and (hidden) again\ntoken=\"(hidden)\" is spent, as is (hidden)");
}

TEST(JoinLog, IsUnchangedWithoutSecrets) { EXPECT_EQ(without_secrets("one\n\ntwo\n", ""), "one\n\ntwo\n"); }

}  // namespace
}  // namespace steppe::install
