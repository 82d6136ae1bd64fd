#include "agent/machine/profile_store.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace steppe::machine_api {
namespace {

// Begins with stored files of version 1: the settings 2 are staged, and the settings 1 are in force.
class StoredProfile : public testing::Test {
 protected:
  StoredProfile() {
    for (const char* folder : {"proc/sys/kernel/random", "run/steppe", "state"})
      std::filesystem::create_directories(root + folder);
    std::filesystem::copy("tests/data/profile-1", root + "state/config");
    std::ofstream(root + "run/steppe/own.hcl") << "version = 1\n";
    start("boot-1");
  }
  ~StoredProfile() override { std::filesystem::remove_all(root); }

  static std::string new_root() {
    std::string name = std::filesystem::temp_directory_path() / "steppe-profile-XXXXXX";
    return std::string(mkdtemp(name.data())) + "/";
  }

  void start(const char* boot) {
    std::ofstream(root + "proc/sys/kernel/random/boot_id") << boot;
    EXPECT_TRUE(machine::resume_trial(root).ok());
  }

  const std::string root = new_root();
  const ProfileStore store{root};
};

TEST_F(StoredProfile, CountsFromTheNextStartAndRemembersItsFailure) {
  EXPECT_EQ(store.look().stamp(), "web@000000000001");
  start("boot-2");
  EXPECT_TRUE(store.look().trial());
  EXPECT_TRUE(store.show_origins().value().contains("servers = [\"two.lan\"]  # profile web"));

  EXPECT_TRUE(machine::fail_trial(root, machine::read_trial(root).value(), "no server").value());
  EXPECT_EQ(store.look().stamp(), "web@000000000001");
  EXPECT_EQ(store.look().failed_attempt(), "r2/0");
  EXPECT_EQ(machine::describe_trial(root), "a profile was reverted: no server");
}

TEST_F(StoredProfile, HoldsBackTheMachinesOwnDocumentUntilItIsUnstaged) {
  const auto refused = machine::apply_on_trial(root, "version = 1\n", {});
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code(), Code::kUnavailable);

  ASSERT_TRUE(store.unstage().ok());
  EXPECT_TRUE(machine::apply_on_trial(root, "version = 1\n", {}).ok());
  start("boot-2");
  EXPECT_EQ(store.look().stamp(), "web@000000000001");
}

TEST_F(StoredProfile, NeedsNoRebootForWhatTheMachineOverrides) {
  const std::string settings = "agent {\n  log_level = \"warn\"\n}\n";
  EXPECT_TRUE(store.check(settings).value().reboot);
  std::ofstream(root + "run/steppe/own.hcl") << "version = 1\nagent {\n  log_level = \"info\"  # own\n}\n";
  EXPECT_FALSE(store.check(settings).value().reboot);
}

TEST_F(StoredProfile, ShowsOriginsWithoutSecrets) {
  std::ofstream(root + "run/steppe/own.hcl") << R"(version = 1
    join { token = "sesame" }
    file "/etc/steppe/key" { content = "sesame" }
    network {
      wifi "home" { passphrase = "open sesame" }
    }
    agent {
      consul = [{ token = "sesame" }]
      keyring "awskms" { secret_key = "sesame" }
      server { encrypt = "sesame" }
    })";
  const std::string shown = store.show_origins().value();
  EXPECT_TRUE(shown.contains("consul") && !shown.contains("sesame")) << shown;
}

TEST_F(StoredProfile, ReportsWhatTheKernelHasNotTaken) {
  std::ofstream(root + "run/steppe/kernel-problems") << "sysctl vm/a: unknown";
  EXPECT_EQ(store.look().failure(), "sysctl vm/a: unknown");
  EXPECT_EQ(store.look().failed_attempt(), "");
}

}  // namespace
}  // namespace steppe::machine_api
