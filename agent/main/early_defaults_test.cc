#include "agent/main/early_defaults.h"

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>

#include "agent/main/task_environment.h"

namespace steppe::agent {
namespace {

class EarlyDefaultsTest : public testing::Test {
 protected:
  void SetUp() override {
    settings_.acl.enabled = true;
    settings_.logs.edge = true;
    settings_.environment = {"SITE=berlin", "DB_PASSWORD=word", "STORE=http://me:word@store"};
    settings_.state_dir = testing::TempDir() + "steppe-inherited-XXXXXX";
    ASSERT_NE(::mkdtemp(settings_.state_dir.data()), nullptr);
    std::filesystem::create_directory(settings_.state_dir + "/host_volumes_copies");
  }
  void TearDown() override { std::filesystem::remove_all(settings_.state_dir); }

  void touch(const char* file) const { std::ofstream(settings_.state_dir + "/" + file).flush(); }
  client::EnvMap start() {
    started_ = settings_;
    keep_early_defaults(started_, {});
    return task_environment(started_).variables;
  }

  Settings settings_, started_;
};

TEST_F(EarlyDefaultsTest, ANodeOfAnEarlyReleaseKeepsWhatItHadWithoutCredentials) {
  touch("data.mdb");
  const client::EnvMap passed{{"SITE", "berlin"}, {"STORE", "http://store"}};
  EXPECT_EQ(start(), passed);

  touch("host_volumes_copies/.reserve");
  settings_.environment.emplace_back("ADDED=later");
  EXPECT_EQ(start(), passed);
  EXPECT_EQ(started_.logs.output_wait(), Duration::zero());

  settings_.logs.write_interval = std::chrono::seconds(9);
  start();
  EXPECT_EQ(started_.logs.output_wait(), std::chrono::seconds(9));
}

TEST_F(EarlyDefaultsTest, ANewNodeExposesNothing) {
  EXPECT_THAT(start(), testing::IsEmpty());
  touch("data.mdb");
  EXPECT_THAT(start(), testing::IsEmpty());
}

TEST_F(EarlyDefaultsTest, NorDoesOneThatHasWithheldThem) {
  touch("data.mdb");
  touch("host_volumes_copies/.reserve");
  EXPECT_THAT(start(), testing::IsEmpty());
  EXPECT_EQ(started_.logs.output_wait(), std::chrono::minutes(5));
}

TEST_F(EarlyDefaultsTest, TheFirstVersionOfTheFileIsRead) {
  std::filesystem::copy("tests/data/early-defaults-1", settings_.state_dir);
  EXPECT_EQ(start(), (client::EnvMap{{"SITE", "berlin"}}));
}

}  // namespace
}  // namespace steppe::agent
