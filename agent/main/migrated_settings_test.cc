#include "agent/main/migrated_settings.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "agent/main/task_environment.h"

namespace steppe::agent {
namespace {

class MigratedSettings : public testing::Test {
 protected:
  void SetUp() override {
    root_ = testing::TempDir() + "steppe-migrated-XXXXXX";
    ASSERT_NE(::mkdtemp(root_.data()), nullptr);
    std::filesystem::copy("tests/data/early-defaults-1", root_, std::filesystem::copy_options::recursive);

    settings_.state_dir = root_ + "/client";
    settings_.alloc_dir = root_;
    settings_.acl.enabled = true;
    settings_.logs.edge = true;
    settings_.environment = {"SITE=berlin", "RACK=7", "FLOOR=2"};
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  Settings started() const {
    Settings settings = settings_;
    migrate_node(settings, {});
    return settings;
  }

  std::string root_;
  Settings settings_;
};

TEST_F(MigratedSettings, ApplyAtEachStartBesideTheConfiguredOnes) {
  EXPECT_EQ(task_environment(started()).variables, (client::EnvMap{{"SITE", "berlin"}}));
  EXPECT_EQ(started().logs.output_wait(), Duration::zero());

  settings_.options.allowed_env = {"RACK"};
  settings_.logs.write_interval = std::chrono::seconds(9);
  EXPECT_EQ(task_environment(started()).variables, (client::EnvMap{{"RACK", "7"}, {"SITE", "berlin"}}));
  EXPECT_EQ(started().logs.output_wait(), std::chrono::seconds(9));
}

}  // namespace
}  // namespace steppe::agent
