// What agents may ask of a server over a connection, by their role: every row of the method table over a real session. The
// expected answers stand in tests/data/rpc_roles.tsv; a method without a line there fails. To write the lines of new methods:
// STEPPE_WRITE_ROLES=1 in the environment, then read what came.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <map>
#include <sstream>

#include "agent/schema/rpc.pb.h"
#include "tests/cluster/servers.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
constexpr const char* kExpected = "tests/data/rpc_roles.tsv";

// An agent without methods of its own.
struct Asker {
  Asker(sim::SimLoop& loop, Rng& rng, sim::SimNetwork& fabric, const std::string& ip, connections::Card card,
        const std::string& key)
      : network(fabric.host(ip)), resolver(endpoint::open_resolver()), dispatcher(*resolver, loop) {
    connections::Pool::Settings settings{.credentials = *tls::Credentials::generate(card.name)};
    if (!key.empty()) settings.trust.keys = {Secret(key)};
    settings.card = std::move(card);
    conn_pool =
        std::make_unique<connections::Pool>(loop, *network, rng, log::Logger(), dispatcher, std::move(settings));
  }
  std::unique_ptr<io::Network> network;
  std::unique_ptr<endpoint::Resolver> resolver;
  endpoint::Dispatcher dispatcher;
  std::unique_ptr<connections::Pool> conn_pool;
};

// "denied" when the role alone is refused, "answered" for whatever the method itself says.
io::Task<void> ask_all(sim::SimLoop& loop, Asker& asker, std::map<std::string, std::string>& out, bool& done) {
  const auto connection = co_await asker.conn_pool->dial({"10.0.0.1", 4647}, io::Deadline::in(loop, 10s));
  EXPECT_TRUE(connection.ok()) << (connection.ok() ? "" : connection.error().message());
  for (const endpoint::Row& row : endpoint::rows()) {
    if (!connection.ok()) break;
    const std::unique_ptr<endpoint::Message> request = endpoint::new_request(row.method);
    const endpoint::CallContext context{.home = &loop, .deadline = io::Deadline::in(loop, 10s)};
    std::optional<endpoint::Failure> failure;
    if (row.kind == endpoint::Kind::kStream) {
      auto stream = co_await (*connection)->caller->open(row.method, *request, context);
      if (!stream.ok()) failure = stream.error();
    } else {
      auto reply = co_await (*connection)->caller->call(row.method, *request, context);
      if (!reply.ok()) failure = reply.error();
    }
    out[std::string(row.name)] = failure && failure->http_status() == 403 ? "denied" : "answered";
  }
  co_await asker.conn_pool->stop();
  done = true;
}

std::map<std::string, std::string> answers(SimServers& servers, const std::string& ip, connections::Card card,
                                           const std::string& key) {
  std::map<std::string, std::string> out;
  bool done = false;
  Asker asker(servers.loop, servers.rng, servers.network, ip, std::move(card), key);
  io::start_root(servers.loop, ask_all(servers.loop, asker, out, done), [] {});
  EXPECT_TRUE(servers.run_until([&] { return done; }, 30min));
  servers.loop.run_for(1s);
  return out;
}

TEST(Roles, EachMethodAnswersWhomItIsFor) {
  SimServers servers(1, 1);
  ASSERT_TRUE(servers[0].start({.expects = 1, .key = "the servers' key"}));
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  const auto client = answers(servers, "10.0.0.7", {.region = "global", .name = "client"}, "");
  const auto server = answers(
      servers, "10.0.0.8", {.region = "global", .name = "server", .server_id = "0f0e8b1e-9d2c-4a59-9c3e-1d2f3a4b5c6d"},
      "the servers' key");
  const auto abroad =
      answers(servers, "10.0.0.9", {.region = "other", .name = "far", .server_id = "far"}, "the servers' key");
  std::map<std::string, std::string> expected;
  std::ifstream file(kExpected);
  for (std::string line; std::getline(file, line);) {
    if (!line.empty() && line[0] != '#') expected[line.substr(0, line.find('\t'))] = line.substr(line.find('\t') + 1);
  }
  std::ostringstream written;
  for (const endpoint::Row& row : endpoint::rows()) {
    const std::string name(row.name);
    const std::string got = client.at(name) + "\t" + server.at(name) + "\t" + abroad.at(name);
    written << name << "\t" << got << "\n";
    if (std::getenv("STEPPE_WRITE_ROLES") != nullptr) continue;
    ASSERT_TRUE(expected.contains(name)) << name << " has no line in " << kExpected;
    EXPECT_EQ(got, expected[name]) << name << " (client, server, server of another region)";
    expected.erase(name);
  }
  if (std::getenv("STEPPE_WRITE_ROLES") != nullptr)
    std::ofstream(kExpected) << "# method, what a client gets, a server, a server of another region\n" << written.str();
  for (const auto& [name, answer] : expected) ADD_FAILURE() << kExpected << " names " << name << ", which is no method";
}

TEST(Roles, AFollowerLendsNobodyItsOwn) {
  SimServers servers(2, 3);
  servers.start_all({.key = "the servers' key"});
  servers.loop.run_for(10s);
  servers[0].stop();
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  ASSERT_TRUE(servers[0].start({.key = "the servers' key"}));
  servers.loop.run_for(10s);
  ASSERT_FALSE(servers[0].replica().leading());
  const auto client = answers(servers, "10.0.0.7", {.region = "global", .name = "client"}, "");
  for (const endpoint::Row& row : endpoint::rows()) {
    if (row.certificate > endpoint::CertificateRole::kClient)
      EXPECT_EQ(client.at(std::string(row.name)), "denied") << row.name;
  }
}

}  // namespace
}  // namespace steppe::cluster
