#include <gtest/gtest.h>

#include "agent/schema/keyring.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

server::Keyring& ring(SimServer& server) { return *server.replica().core().keyring; }

bool has_keys(SimServer& server) {
  return ring(server).active().has_value() && ring(server).missing().empty() && !ring(server).recovery_key().empty();
}

io::Task<void> put(SimServer& server, std::string id, std::string secret, std::optional<bool>& done) {
  schema::LogItems command;
  *command.add_writes() = *ring(server).seal_item(tables::kVariables, id, "", secret);
  done = (co_await server.replica().core().commands.request(schema::LOG_ITEMS, command)).ok();
}

void put_variable(SimServers& servers, SimServer& leader, const std::string& id, const std::string& secret) {
  std::optional<bool> done;
  io::start_root(servers.loop, put(leader, id, secret, done), [] {});
  EXPECT_TRUE(servers.run_until([&] { return done.has_value(); }, 30s));
  EXPECT_TRUE(done.value_or(false));
}

std::string variable(SimServer& server, const std::string& id) {
  const state::Snapshot snapshot = server.replica().snapshot();
  const auto item = snapshot.item(tables::kVariables, id);
  if (!item) return "none";
  const auto opened = ring(server).open_item(tables::kVariables, *item);
  return opened.ok() ? opened->secret.reveal() : std::string(opened.error().message());
}

TEST(Keys, EachServerOpensWhatTheLeaderSealed) {
  SimServers servers(1, 4);
  for (size_t i = 0; i < 3; ++i)
    ASSERT_TRUE(servers[i].start({.expects = 3, .join = {"10.0.0.1", "10.0.0.2", "10.0.0.3"}}));
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(servers.run_until([&] { return has_keys(*leader); }, 30s));
  put_variable(servers, *leader, "a", "marked value");
  // One that comes later, and those that are left when the leader's disk is gone.
  ASSERT_TRUE(servers[3].start({.expects = 0, .join = {"10.0.0.2"}}));
  EXPECT_TRUE(servers.run_until([&] { return variable(servers[3], "a") == "marked value"; }, 60s))
      << variable(servers[3], "a");
  leader->cut_power();
  for (size_t i = 0; i < servers.size(); ++i) {
    if (!servers[i].up()) continue;
    EXPECT_TRUE(servers.run_until([&] { return variable(servers[i], "a") == "marked value"; }, 30s)) << i;
    for (const auto& [name, file] : servers[i].raft_disk().files()) {
      EXPECT_EQ(file->content.find("marked value"), std::string::npos) << name;
      for (const auto& [id, key] : ring(servers[i]).recovery_keys())
        EXPECT_EQ(file->content.find(key.reveal()), std::string::npos) << name;
    }
  }
}

TEST(Keys, NoKeyIsUsedBeforeMostServersHaveIt) {
  SimServers servers(2, 3);
  servers.start_all({.expects = 3});
  SimServer* leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  ASSERT_TRUE(servers.run_until([&] { return !ring(*leader).recovery_key().empty(); }, 30s));
  const std::string used = ring(*leader).recovery_key();
  size_t have = 0;
  for (size_t i = 0; i < servers.size(); ++i) have += ring(servers[i]).has(used) ? 1 : 0;
  EXPECT_GE(have, 2u);
  // All at once lose their power: what was sealed can still be opened.
  put_variable(servers, *leader, "a", "value");
  for (size_t i = 0; i < servers.size(); ++i) servers[i].cut_power();
  servers.start_all({.expects = 3});
  leader = servers.wait_for_leader();
  ASSERT_NE(leader, nullptr);
  EXPECT_TRUE(servers.run_until([&] { return variable(*leader, "a") == "value"; }, 30s)) << variable(*leader, "a");
}

TEST(Keys, AFullRotationSealsEachRowAnew) {
  SimServers servers(3, 1);
  ASSERT_TRUE(servers[0].start({.expects = 1}));
  SimServer& only = servers[0];
  ASSERT_TRUE(servers.run_until([&] { return has_keys(only); }, 30s));
  const std::string first = ring(only).active()->id;
  for (int i = 0; i < 20; ++i) put_variable(servers, only, "v" + std::to_string(i), "value");
  schema::KeyringRotateRequest rotate;
  rotate.set_full(true);
  ASSERT_TRUE(only.call<Method::kKeyringRotate>(rotate).ok());
  EXPECT_TRUE(ring(only).in_use(first));
  EXPECT_TRUE(servers.run_until([&] { return !ring(only).in_use(first); }, 60s));
  EXPECT_EQ(variable(only, "v7"), "value");
  schema::KeyringDeleteRequest remove;
  remove.set_key_id(first);
  EXPECT_TRUE(servers.run_until([&] { return only.call<Method::kKeyringDelete>(remove).ok(); }, 10s));
  EXPECT_EQ(variable(only, "v7"), "value");
}

TEST(Keys, APublishedKeyBecomesTheActiveOneInTime) {
  SimServers servers(4, 1);
  ASSERT_TRUE(servers[0].start({.expects = 1}));
  SimServer& only = servers[0];
  ASSERT_TRUE(servers.run_until([&] { return has_keys(only); }, 30s));
  schema::KeyringRotateRequest rotate;
  rotate.set_publish_time((only.loop().wall() + 1h).unix_ns);
  const auto next = only.call<Method::kKeyringRotate>(rotate);
  ASSERT_TRUE(next.ok());
  EXPECT_EQ(next->key().state(), "prepublished");
  servers.loop.run_for(50min);
  EXPECT_NE(ring(only).active()->id, next->key().key_id());
  servers.loop.run_for(15min);
  EXPECT_EQ(ring(only).active()->id, next->key().key_id());
}

}  // namespace
}  // namespace steppe::cluster
