#include "agent/machine/first_token.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "agent/machine/config_change.h"
#include "init/machine/config_trial.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::machine_api {
namespace {

TEST(FirstToken, LeavesTheDocumentOnceItsTrialIsOver) {
  std::string root = testing::TempDir() + "first-token-XXXXXX";
  ASSERT_NE(mkdtemp(root.data()), nullptr);
  root += "/";
  std::filesystem::create_directories(root + "run/steppe");
  std::filesystem::create_directories(root + "state");

  const std::string start = "version = 1\nagent {\n  cluster {\n    enabled = true\n", end = "  }\n}\n";
  const std::string founding = start + "    create = true\n    bootstrap_token = \"sesame\"\n" + end;
  std::ofstream(root + "run/steppe/started.hcl") << founding;
  ASSERT_TRUE(machine::apply_on_trial(root, founding, {.running = true}).ok());
  EXPECT_FALSE(remove_first_token(root).ok());
  EXPECT_TRUE(check_starts_without_state(root).ok());

  ASSERT_TRUE(machine::pass_trial(root, machine::read_trial(root).value()).ok());
  ASSERT_TRUE(remove_first_token(root).ok());
  const std::string kept = machine::read_applied(root).value()->text;
  EXPECT_EQ(kept, start + end);
  EXPECT_FALSE(check_starts_without_state(root).ok());

  const auto change = plan_config_change({kept, kernel::read_host_file(root + "run/steppe/started.hcl").value()}, kept);
  ASSERT_TRUE(change.ok()) << change.error().message();
  EXPECT_TRUE(change->need_reboot.empty());
  std::filesystem::remove_all(root);
}

}  // namespace

}  // namespace steppe::machine_api
