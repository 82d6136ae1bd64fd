#include "agent/client/migrations/migrations.h"

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>

#include "agent/client/migrations/early_defaults.h"
#include "init/io/path_file.h"

namespace steppe::client::migrations {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;

class NodeMigrations : public testing::Test {
 protected:
  void SetUp() override {
    root_ = testing::TempDir() + "steppe-migrations-XXXXXX";
    ASSERT_NE(::mkdtemp(root_.data()), nullptr);
    node_.state_dir = root_ + "/client";
    node_.alloc_dir = root_ + "/alloc";
    start_anew();
  }
  void TearDown() override { fs::remove_all(root_); }

  void start_anew() const {
    for (const std::string& directory : {node_.state_dir, node_.alloc_dir}) {
      fs::remove_all(directory);
      fs::create_directory(directory);
    }
  }
  // Git keeps no modes of directories, so the allocations are opened here.
  void put(std::string_view fixture) const {
    fs::copy("tests/data/" + std::string(fixture), root_,
             fs::copy_options::recursive | fs::copy_options::skip_existing);
    for (const auto& alloc : fs::directory_iterator(node_.alloc_dir)) fs::permissions(alloc, fs::perms::all);
  }
  std::string state_file(std::string_view name) const {
    return io::read_path(node_.state_dir + "/" + std::string(name), Bytes::kib(4)).value_or("");
  }
  // Each file's name, mode and text.
  std::map<std::string, std::string> files() const {
    std::map<std::string, std::string> found;
    for (const auto& entry : fs::recursive_directory_iterator(root_)) {
      found[entry.path()] = std::to_string(static_cast<int>(entry.status().permissions())) +
                            io::read_path(entry.path(), Bytes::kib(4)).value_or("");
    }
    return found;
  }

  std::string root_;
  Node node_;
};

TEST_F(NodeMigrations, EachChangesItsFixtureAndMayRunAgain) {
  uint32_t version = 0;
  for (const Migration& migration : all()) {
    SCOPED_TRACE(migration.name);
    EXPECT_EQ(migration.version, ++version);
    start_anew();
    put(migration.fixture);

    const auto before = files();
    ASSERT_TRUE(migration.run(node_).ok());
    const auto after = files();
    EXPECT_NE(after, before);

    ASSERT_TRUE(migration.run(node_).ok());
    EXPECT_EQ(files(), after);
  }
}

TEST_F(NodeMigrations, ANewNodeGetsOnlyTheRecord) {
  ASSERT_TRUE(run_pending(node_).ok());
  EXPECT_EQ(state_file("migrations"), std::to_string(all().size()) + "\n");
  EXPECT_EQ(files().size(), 3U);
}

TEST_F(NodeMigrations, WhatIsDoneDoesNotRunAgain) {
  put("early-defaults-1");
  ASSERT_TRUE(run_pending(node_).ok());
  EXPECT_THAT(state_file(kMigratedSettingsFile), HasSubstr(R"("env.allowlist" = "LANG,SITE")"));
  EXPECT_THAT(state_file(kMigratedSettingsFile), HasSubstr(R"(write_interval = "0s")"));

  fs::remove(node_.state_dir + "/" + std::string(kMigratedSettingsFile));
  ASSERT_TRUE(run_pending(node_).ok());
  EXPECT_EQ(state_file(kMigratedSettingsFile), "");
}

TEST_F(NodeMigrations, TheNextStartGoesOnAfterAFailure) {
  put("early-defaults-1");
  fs::remove(node_.alloc_dir);
  EXPECT_THAT(run_pending(node_).error().message(), HasSubstr("open allocation directories"));
  EXPECT_EQ(state_file("migrations"), "1\n");

  fs::create_directory(node_.alloc_dir);
  put("open-directories-1");
  ASSERT_TRUE(run_pending(node_).ok());
  EXPECT_EQ(fs::directory_iterator(node_.alloc_dir)->status().permissions(), fs::perms::owner_all);
}

TEST_F(NodeMigrations, TheAllowlistGetsNoCredentialAndNoPattern) {
  node_.environment = {{"SITE", "berlin"}, {"STORE", "http://me:word@store"}};
  std::ofstream(node_.state_dir + "/early-defaults") << "env SITE\r\nenv STORE\nenv DB_PASSWORD\nenv *\nenv A\"B\n";

  ASSERT_TRUE(run_pending(node_).ok());
  EXPECT_THAT(state_file(kMigratedSettingsFile), HasSubstr(R"("env.allowlist" = "SITE")"));
}

}  // namespace
}  // namespace steppe::client::migrations
