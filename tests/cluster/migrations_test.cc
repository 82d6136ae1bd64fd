// The leader's migrations, with whole servers on simulated disks.
#include "agent/server/migrations/migrations.h"

#include <gtest/gtest.h>

#include "agent/schema/operating.pb.h"
#include "agent/state/settings/cluster_settings.h"
#include "init/io/path_file.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

namespace migrations = server::migrations;
using namespace std::chrono_literals;

std::string unmigrated_snapshot() {
  return io::read_path("tests/data/before-migrations-1.snap", Bytes::mib(1)).value();
}

void expect_migrated(SimServer& server) {
  const state::Snapshot snapshot = server.replica().snapshot();
  EXPECT_TRUE(snapshot.job("default", "web").has_value());
  EXPECT_EQ(migrations::last_done(snapshot), migrations::all().size());
  for (const migrations::Migration& migration : migrations::all())
    EXPECT_TRUE(migration.writes(snapshot).empty()) << migration.name;
}

// Cuts the power `delay` after the restored state has come as far as migration `done`.
io::Task<void> cut_power_after(io::Loop& loop, SimServer& server, uint32_t done, Duration delay) {
  const auto is_there = [&] {
    const state::Snapshot snapshot = server.replica().snapshot();
    return snapshot.restored_index() != 0 && migrations::last_done(snapshot) >= done;
  };
  while (!is_there()) (void)co_await io::sleep_for(loop, 50us, {});

  (void)co_await io::sleep_for(loop, delay, {});
  server.end(End::kPowerCut);
}

TEST(ServerMigrations, ANewClusterHasNoneToRunAndGetsEveryDefault) {
  SimServers servers(1, 1);
  ASSERT_TRUE(servers[0].start({.expects = 1}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);

  const state::Snapshot snapshot = servers[0].replica().snapshot();
  EXPECT_EQ(migrations::last_done(snapshot), migrations::all().size());
  for (const cluster_settings::Setting* setting : cluster_settings::all())
    EXPECT_EQ(setting->value(snapshot), setting->default_value) << setting->name;
}

TEST(ServerMigrations, TheyRunBeforeARestoreReturnsAndNotAgain) {
  SimServers servers(2, 1);
  ASSERT_TRUE(servers[0].start({.expects = 1}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  ASSERT_TRUE(servers[0].restore_snapshot(unmigrated_snapshot()).ok());
  expect_migrated(servers[0]);

  // The owner's `project-verdicts=off` would reach this job too.
  ASSERT_TRUE(servers[0].call<endpoint::Method::kJobRegister>(small_job("later")).ok());
  servers[0].cut_power();
  ASSERT_TRUE(servers[0].start({.expects = 1}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  EXPECT_EQ(migrations::all()[2].writes(servers[0].replica().snapshot()).size(), 1U);
}

TEST(ServerMigrations, TheySurviveAPowerCutAtAnyPoint) {
  uint64_t seed = 0;
  for (uint32_t done = 0; done < migrations::all().size(); ++done) {
    for (const Duration delay : {0us, 200us, 1000us, 5000us}) {
      SimServers servers(++seed, 1);
      SCOPED_TRACE(seed);
      ASSERT_TRUE(servers[0].start({.expects = 1}));
      ASSERT_NE(servers.wait_for_leader(), nullptr);

      bool is_cut = false;
      io::start_root(servers.loop, cut_power_after(servers.loop, servers[0], done, delay), [&] { is_cut = true; });
      (void)servers[0].restore_snapshot(unmigrated_snapshot());
      ASSERT_TRUE(servers.run_until([&] { return is_cut; }, 10s));

      ASSERT_TRUE(servers[0].start({.expects = 1})) << servers[0].failure;
      ASSERT_NE(servers.wait_for_leader(), nullptr);
      expect_migrated(servers[0]);
    }
  }
}

}  // namespace
}  // namespace steppe::cluster
