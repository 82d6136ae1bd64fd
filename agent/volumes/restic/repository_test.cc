#include "agent/volumes/restic/repository.h"

#include <set>

#include <gtest/gtest.h>
#include "agent/volumes/restic/program.h"
#include "agent/volumes/restic/version.h"

namespace steppe::restic {
namespace {

TEST(Version, AnyFromTheOldestOnIsTaken) {
  EXPECT_EQ(parse_version("restic 0.14.0 compiled with go1.19.8 on linux/amd64\n"), kOldestVersion);
  EXPECT_EQ(parse_version("restic 0.18.1-dev (compiled manually)"), (Version{0, 18}));
  EXPECT_EQ(parse_version("restic unknown"), std::nullopt);

  EXPECT_TRUE(check_version(kOldestVersion).ok());
  EXPECT_TRUE(check_version({1, 0}).ok());
  EXPECT_TRUE(check_version({0, 9}).error().message().starts_with("restic 0.9 is too old"));
}

TEST(Repository, APlainInstanceHasAReadablePath) {
  EXPECT_EQ(home_repository("default", "db", "db.main[0]"), "homes/default/db.main.0");
}

TEST(Repository, OddNamesNeitherShareAPathNorLeaveIt) {
  const std::string long_name(300, 'j');
  const std::pair<std::string, std::string> instances[] = {{"a", "a.b.c[0]"},
                                                           {"a.b", "a.b.c[0]"},
                                                           {"a", "a.b_c[0]"},
                                                           {"a_b", "a_b.c[0]"},
                                                           {"a/b", "a/b.c[0]"},
                                                           {"a b", "a b.c[0]"},
                                                           {"..", "...g[0]"},
                                                           {"../..", "../...g[0]"},
                                                           {"a", "a.b.0"},
                                                           {"a", "a.b[0]"},
                                                           {"", ""},
                                                           {long_name, long_name + ".g[0]"},
                                                           {long_name, long_name + ".g[1]"}};
  std::set<std::string> paths;
  for (const auto& [job, instance] : instances) {
    const std::string path = home_repository("..", job, instance);
    EXPECT_TRUE(paths.insert(path).second) << path;
    EXPECT_EQ(std::ranges::count(path, '/'), 2) << path;
    EXPECT_FALSE(path.contains("/../") || path.ends_with("/..")) << path;
    EXPECT_LT(path.size() - path.rfind('/'), 255U) << path;
  }
}

// The value is that of `printf cluster | openssl dgst -sha256 -hmac SECRET`.
TEST(Repository, APasswordIsTheHmacOfItsPath) {
  const Result<Secret> secret = parse_secret(" steppe-backup-" + std::string(64, '0') + "\r\n");
  ASSERT_TRUE(secret.ok());
  EXPECT_EQ(password_of(*secret, "cluster")->reveal(),
            "85ddebcf23e57c54a9c14b6d6a28f32b0c37a1279ff104309e07af673eb32eb0");
}

TEST(Repository, AMalformedSecretIsRefusedAndNotQuoted) {
  const Result<Secret> parsed = parse_secret("steppe-backup-hunter2");
  ASSERT_FALSE(parsed.ok());
  EXPECT_FALSE(parsed.error().message().contains("hunter2"));

  SeededRng rng(1);
  EXPECT_TRUE(parse_secret(new_secret(rng).reveal()).ok());
}

TEST(Repository, BackupsAreListedNewestFirstAndChosenByPrefix) {
  const std::string older = "aa" + std::string(62, '0'), newer = "ab" + std::string(62, '0');
  const auto backups = parse_backups(R"([{"time":"2026-01-02T03:00:00.5+02:00","hostname":"c1","id":")" + older +
                                     R"("},{"time":"2026-01-02T02:00:00Z","tags":["dump"],"id":")" + newer +
                                     R"(","summary":{"total_bytes_processed":7}}])");
  ASSERT_TRUE(backups.ok()) << backups.error().message();
  const schema::Backup latest = *choose_backup(*backups, "");
  EXPECT_EQ(latest.id(), newer);
  EXPECT_EQ(latest.bytes(), 7U);
  EXPECT_TRUE(latest.dump());

  EXPECT_EQ(choose_backup(*backups, "aa")->node_name(), "c1");
  EXPECT_EQ(choose_backup(*backups, "a").error().code(), Code::kInvalid);
  EXPECT_EQ(choose_backup(*backups, "b").error().code(), Code::kNotFound);
  EXPECT_EQ(choose_backup(*parse_backups("[]\n"), "").error().code(), Code::kNotFound);
  EXPECT_FALSE(parse_backups(R"([{"id":"--help"}])").ok());
}

}  // namespace
}  // namespace steppe::restic
