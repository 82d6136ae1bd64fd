#include "agent/main/task_environment.h"

#include <gtest/gtest.h>

namespace steppe::agent {
namespace {

class TaskEnvironmentTest : public testing::Test {
 protected:
  std::string seen(const std::string& entry) {
    settings_.environment = {entry};
    const TaskEnvironment out = task_environment(settings_);
    return out.variables.empty() ? "withheld" : out.variables.begin()->second;
  }

  Settings settings_;
};

TEST_F(TaskEnvironmentTest, AddressesLoseTheirCredentials) {
  for (const bool acls : {true, false}) {
    settings_.acl.enabled = acls;
    EXPECT_EQ(seen("HTTPS_PROXY=http://me:word@proxy:3128"), "http://proxy:3128");
    EXPECT_EQ(seen("http_proxy=me:w://rd@proxy:3128"), "proxy:3128");
    EXPECT_EQ(seen("ALL_PROXY=socks5://me:w/o@rd@proxy"), "socks5://proxy");
    EXPECT_EQ(seen("NOMAD_ADDR=https://me:word@a/x@y,https://key@b"), "https://a/x@y,https://b");
    EXPECT_EQ(seen("PATH=/opt/node@20/bin"), "/opt/node@20/bin");
    EXPECT_EQ(seen("DB_PASSWORD=word"), "withheld");
  }
}

TEST_F(TaskEnvironmentTest, WithAclsAnUnknownNameMayBeASecret) {
  EXPECT_EQ(seen("SITE=north"), "north");
  settings_.acl.enabled = true;
  EXPECT_EQ(seen("LC_ALL=C"), "C");
  EXPECT_EQ(seen("SITE=north"), "withheld");
  EXPECT_EQ(task_environment(settings_).withheld, std::vector<std::string>{"SITE"});
}

TEST_F(TaskEnvironmentTest, TheNodeAllowsMore) {
  settings_.acl.enabled = true;
  settings_.options = config::read_client_options({{"env.allowlist", "*, VAULT_TOKEN, NOTIFY_SOCKET"}});
  EXPECT_EQ(seen("HTTPS_PROXY=me:word@proxy"), "me:word@proxy");
  EXPECT_EQ(seen("VAULT_TOKEN=word"), "word");
  EXPECT_EQ(seen("NOMAD_TOKEN=word"), "withheld");
  EXPECT_EQ(seen("NOTIFY_SOCKET=/run/notify"), "withheld");

  settings_.options.denied_env = config::ClientOptions::Names{"VAULT_TOKEN"};
  EXPECT_EQ(seen("VAULT_TOKEN=word"), "withheld");
}

}  // namespace
}  // namespace steppe::agent
