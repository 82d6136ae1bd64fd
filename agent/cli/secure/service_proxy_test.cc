#include "agent/cli/secure/service_proxy.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "init/sys/kernel/host_file.h"

namespace steppe::cli {
namespace {

TEST(ServiceProxy, ValuesAreQuotedAndPrivate) {
  const std::string directory = testing::TempDir() + "steppe.service.d", values = directory + "/cluster-proxy.env";
  const Environment environment{{"https_proxy", R"(http://a:$"%41@proxy:3128)"}, {"NOMAD_TOKEN", "secret"}};
  ASSERT_TRUE(names_proxy(environment));
  ASSERT_TRUE(write_service_proxy(directory, environment).ok());

  EXPECT_EQ(kernel::read_host_file(values).value(), "HTTPS_PROXY=\"http://a:\\$\\\"%41@proxy:3128\"\n");
  EXPECT_EQ(std::filesystem::status(values).permissions(), std::filesystem::perms{0600});
  EXPECT_TRUE(kernel::read_host_file(directory + "/cluster-proxy.conf")->contains(values));

  EXPECT_TRUE(remove_service_proxy(directory).ok());
  EXPECT_TRUE(remove_service_proxy(directory).ok());
  EXPECT_TRUE(std::filesystem::is_empty(directory));
}

}  // namespace
}  // namespace steppe::cli
