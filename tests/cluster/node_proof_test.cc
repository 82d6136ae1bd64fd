// Who knows whom at the greeting between a node and a server, when the cluster takes only nodes that were introduced.
#include "agent/cluster/connections/node_proof.h"

#include <gtest/gtest.h>

#include "agent/cluster/connections/pool.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

constexpr const char* kNode = "11111111-2222-3333-4444-555555555555";
constexpr const char* kServer = "0f0e8b1e-9d2c-4a59-9c3e-1d2f3a4b5c6d";

class Greeting : public testing::Test {
 protected:
  struct Agent {
    Agent(Greeting& all, const std::string& ip, connections::Card card, connections::Trust trust)
        : network(all.fabric.host(ip)), resolver(endpoint::open_resolver()), dispatcher(*resolver, all.loop) {
      connections::Pool::Settings settings{.credentials = *tls::Credentials::generate(card.name)};
      settings.trust = std::move(trust);
      settings.card = std::move(card);
      conn_pool = std::make_unique<connections::Pool>(all.loop, *network, all.rng, log::Logger(), dispatcher,
                                                      std::move(settings));
    }
    std::unique_ptr<io::Network> network;
    std::unique_ptr<endpoint::Resolver> resolver;
    endpoint::Dispatcher dispatcher;
    std::unique_ptr<connections::Pool> conn_pool;
  };

  // What comes of a node's call at a server: "" when they talk, else what the node is told.
  std::string meet(connections::NodeStanding node, connections::NodeRule rule) {
    Agent server(*this, "10.0.0.1", {.region = "global", .name = "server", .server_id = kServer},
                 {.rule = std::move(rule)});
    Agent client(*this, "10.0.0.2", {.region = "global", .name = "client", .node_id = kNode},
                 {.node = std::move(node)});
    EXPECT_TRUE(server.conn_pool->listen({.ip = "10.0.0.1", .port = 4647}).ok());
    std::optional<std::string> out;
    io::start_root(loop, ask(*client.conn_pool, *server.conn_pool, out), [] {});
    EXPECT_TRUE(loop.run_until([&] { return out.has_value(); }, 1min));
    loop.run_for(1s);
    return out.value_or("nothing came");
  }
  io::Task<void> ask(connections::Pool& client, connections::Pool& server, std::optional<std::string>& out) {
    const auto connection = co_await client.dial({"10.0.0.1", 4647}, io::Deadline::in(loop, 10s));
    const std::string told = connection.ok() ? "" : std::string(connection.error().message());
    knows_ = connection.ok() && (*connection)->peer.knows_node;
    co_await client.stop();
    co_await server.stop();
    out = told;
  }

  static connections::NodeRule strict(const connections::NodeKeys& keys) {
    return {.nodes_prove = true, .keys_of = [keys](const std::string& id, std::string_view introduction) {
              EXPECT_EQ(id, kNode);
              connections::NodeKeys out = keys;
              if (introduction != "the token") out.signature = Secret();
              return out;
            }};
  }

  SeededRng rng{1};
  sim::SimLoop loop{rng};
  sim::SimNetwork fabric{loop};
  bool knows_ = false;
  const Secret own_ = connections::node_key("the node's secret");
  const Secret signature_{"a signature"};
};

TEST_F(Greeting, ANodeComesInByItsSecretOrItsToken) {
  EXPECT_EQ(meet({.keys = {.own = own_}, .insists = true}, strict({.own = own_})), "");
  EXPECT_TRUE(knows_);
  EXPECT_EQ(meet({.keys = {.signature = signature_}, .introduction = "the token", .insists = true},
                 strict({.signature = signature_})),
            "");
  EXPECT_TRUE(knows_);
}

TEST_F(Greeting, AStrangerDoesNot) {
  const auto refused = [this](connections::NodeStanding node, const connections::NodeKeys& keys) {
    const std::string told = meet(std::move(node), strict(keys));
    return told.find("node intro create") != std::string::npos;
  };
  EXPECT_TRUE(refused({}, {}));
  EXPECT_TRUE(refused({}, {.own = own_}));
  EXPECT_TRUE(refused({.keys = {.own = connections::node_key("another secret")}}, {.own = own_}));
  EXPECT_TRUE(refused({.keys = {.signature = signature_}, .introduction = "another token"}, {.signature = signature_}));
  EXPECT_TRUE(refused({.keys = {.own = own_}}, {}));  // purged
}

// Whoever stands in between has no secret, whatever it lets pass.
TEST_F(Greeting, ANodeThatWasIntroducedTalksToNoOtherServer) {
  const connections::NodeStanding node{.keys = {.own = own_}, .insists = true};
  EXPECT_NE(meet(node, {}).find("someone may stand in between"), std::string::npos);
  connections::NodeRule lenient = strict({.own = connections::node_key("a guess")});
  lenient.nodes_prove = false;
  EXPECT_NE(meet(node, lenient).find("someone may stand in between"), std::string::npos);
}

TEST_F(Greeting, NobodyIsAskedWhereTheClusterIsOpen) {
  EXPECT_EQ(meet({.keys = {.own = own_}}, {}), "");
  EXPECT_FALSE(knows_);
}

}  // namespace
}  // namespace steppe::cluster
