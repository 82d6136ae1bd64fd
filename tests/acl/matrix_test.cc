// Every method by every identity, over HTTP and over RPC, against tests/data/acl_matrix.tsv; a method without a line there
// fails. Tokens and policies are a real server's, and so are listener, sessions, resolver and dispatcher. The dispatcher has
// no handlers, so nothing is done: 501 says that the call was let in, 403 that it was not.
//
// A method that names an object by its id lets in whoever has the capability in any namespace, and its handler asks for the
// object's: the second test has real objects.
//
// STEPPE_WRITE_MATRIX=1 in the environment writes the file anew: read what changed. Its lines are sorted by method and
// stand each for itself, so two changes merge.
#include <cstdlib>
#include <fstream>
#include <map>
#include <set>

#include "agent/endpoint/route.h"
#include "init/base/text.h"
#include "tests/acl/guarded.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Capability;
constexpr const char* kMatrixFile = "tests/data/acl_matrix.tsv";

using Identities = std::vector<std::pair<std::string, std::string>>;  // name and token

// The least policy that gives each capability.
std::string rules_for(Capability capability) {
  const std::string name(endpoint::capability_name(capability));
  if (endpoint::namespaced(capability)) return std::format(R"(namespace "default" {{ capabilities = ["{}"] }})", name);
  const size_t colon = name.find(':');
  if (colon == std::string::npos) return {};
  const std::string block = name.substr(0, colon), word = name.substr(colon + 1);
  if (block == "node_pool") return std::format(R"(node_pool "*" {{ capabilities = ["{}"] }})", word);
  if (word.contains('-')) return std::format(R"({} {{ capabilities = ["{}"] }})", block, word);
  return std::format(R"({} {{ policy = "{}" }})", block, word);
}

Identities make_identities(Guarded& cluster) {
  Identities all{{"none", ""}, {"unknown", "5e2f8f0a-7c55-4c57-9f0e-0d0a3c1b2a11"}};
  const auto expiring = cluster.must("PUT /v1/acl/token", R"({"Type": "management", "ExpirationTTL": "1m"})");
  all.emplace_back("expired", field_of(expiring, "SecretID"));
  cluster.servers.loop.shift_wall(2min);
  all.emplace_back("empty", cluster.token("").secret);
  all.emplace_back("elsewhere", cluster.token(R"(namespace "default-2" { policy = "write" })").secret);
  const std::string denied = R"(namespace "*" { policy = "write" }  namespace "default" { policy = "deny" })";
  all.emplace_back("denied", cluster.token(denied).secret);
  for (unsigned i = 0; i < static_cast<unsigned>(Capability::kCount); ++i) {
    const auto capability = static_cast<Capability>(i);
    const std::string rules = rules_for(capability);
    if (!rules.empty()) all.emplace_back(endpoint::capability_name(capability), cluster.token(rules).secret);
  }
  all.emplace_back("management", cluster.root);
  return all;
}

// An agent at the other end of a session.
struct MatrixPeer {
  MatrixPeer(SimServers& servers, const std::string& ip, connections::Card card, endpoint::Caller& target)
      : servers(servers), network(servers.network.host(ip)) {
    connections::Pool::Settings settings{.credentials = *tls::Credentials::generate(card.name)};
    if (!card.server_id.empty()) settings.trust.keys = {Secret(guarded_options().key)};
    settings.card = std::move(card);
    conn_pool = std::make_unique<connections::Pool>(servers.loop, *network, servers.rng, log::Logger(), target,
                                                    std::move(settings));
  }
  ~MatrixPeer() { finish(servers.loop, conn_pool->stop()); }
  void dial() {
    way = finish(servers.loop, conn_pool->dial({"10.0.0.20", 4647}, io::Deadline::in(servers.loop, 10s))).value();
  }

  int status(const endpoint::Row& row, const std::string& token) {
    const std::unique_ptr<endpoint::Message> request = endpoint::new_request(row.method);
    if (endpoint::is_machine_verb(row))
      request->GetReflection()->SetString(request.get(), request->GetDescriptor()->FindFieldByName("node_id"), "x");
    const endpoint::CallContext context{.home = &servers.loop, .token = Secret(token)};
    if (row.kind == endpoint::Kind::kStream)
      return finish(servers.loop, way->caller->open(row.method, *request, context)).error().http_status();
    return finish(servers.loop, way->caller->call(row.method, *request, context)).error().http_status();
  }

  SimServers& servers;
  std::unique_ptr<io::Network> network;
  std::unique_ptr<connections::Pool> conn_pool;
  connections::ConnectionPtr way;
};

int status_over_http(Front& api, const endpoint::HttpRoute& route, const std::string& token) {
  using enum endpoint::Verb;
  std::string line = route.verbs.has(kGet)    ? "GET "
                     : route.verbs.has(kPut)  ? "PUT "
                     : route.verbs.has(kPost) ? "POST "
                                              : "DELETE ";
  for (const std::string_view part : split(route.pattern.substr(1), '/'))
    line.append("/").append(part.starts_with(':') ? "x" : part);
  const bool has_body = route.body == endpoint::RequestBody::kJson;
  return api(token, line, has_body ? R"({"Job": {"ID": "x"}, "JobID": "x", "Name": "x"})" : "").status;
}

// Who is let in: by name, or "all but" the others where those are fewer.
std::string admitted(const Identities& identities, const std::function<int(const std::string& token)>& status) {
  std::vector<std::string> in, out;
  for (const auto& [name, token] : identities) {
    const int got = status(token);
    if (got == 403) out.push_back(name);
    else in.push_back(got == 501 || got == 429 ? name : std::format("{}={}", name, got));
  }
  if (in.empty()) return "nobody";
  if (out.empty() && !in[0].contains('=')) return "all";
  return out.size() < in.size() && !in[0].contains('=') ? "all but " + join(out, " ") : join(in, " ");
}

TEST(AclMatrix, EachMethodAnswersWhomItIsFor) {
  Guarded cluster;
  SimServers& servers = cluster.servers;
  const Identities identities = make_identities(cluster);
  endpoint::Dispatcher hollow(*servers[0].program()->resolver, servers.loop);
  Front api(servers, "10.0.0.20", servers.loop, hollow);
  MatrixPeer asked(servers, "10.0.0.20", {.region = "global", .name = "asked", .server_id = "asked"}, hollow);
  ASSERT_TRUE(asked.conn_pool->listen({.ip = "10.0.0.20", .port = 4647}).ok());
  MatrixPeer client(servers, "10.0.0.21", {.region = "global", .name = "client"}, hollow);
  MatrixPeer server(servers, "10.0.0.22", {.region = "global", .name = "server", .server_id = "near"}, hollow);
  MatrixPeer abroad(servers, "10.0.0.23", {.region = "other", .name = "far", .server_id = "far"}, hollow);
  for (MatrixPeer* peer : {&client, &server, &abroad}) peer->dial();

  std::map<std::string, std::string> lines;
  for (const endpoint::Row& row : endpoint::rows()) {
    const auto* route =
        std::to_address(std::ranges::find(endpoint::http_routes(), row.method, &endpoint::HttpRoute::method));
    std::string over_http = "no route";
    if (route != std::to_address(endpoint::http_routes().end())) {
      // Its upgrade comes before the judgement, which is that of the same call over RPC.
      if (route->shape == endpoint::ResponseShape::kWebSocket) over_http = "websocket";
      else
        over_http =
            admitted(identities, [&](const std::string& token) { return status_over_http(api, *route, token); });
    }
    const std::string over_rpc =
        admitted(identities, [&](const std::string& token) { return client.status(row, token); });
    lines[std::string(row.name)] = over_http + "\t" + (over_rpc == over_http ? "same" : over_rpc);
    servers.loop.run_for(1s);  // for those with a rate
  }
  // Without a token: from servers, and from anybody once there is an anonymous policy.
  for (const endpoint::Row& row : endpoint::rows()) {
    for (MatrixPeer* peer : {&server, &abroad})
      lines[std::string(row.name)] += peer->status(row, "") == 403 ? "\tno" : "\tyes";
  }
  cluster.policy("anonymous", kReadsDefault);
  for (const endpoint::Row& row : endpoint::rows())
    lines[std::string(row.name)] += client.status(row, "") == 403 ? "\tno" : "\tyes";

  if (std::getenv("STEPPE_WRITE_MATRIX") != nullptr) {
    std::ofstream file(kMatrixFile);
    file << "# method; who is let in over HTTP; over RPC from a client without a key; then, without a token: a server, "
            "a\n"
            "# server of another region, a client once the anonymous policy reads the default namespace\n";
    for (const auto& [name, line] : lines) file << name << "\t" << line << "\n";
  }
  std::ifstream file(kMatrixFile);
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    const std::string name = line.substr(0, line.find('\t'));
    EXPECT_EQ(name + "\t" + lines[name], line);
    lines.erase(name);
  }
  for (const auto& [name, line] : lines) ADD_FAILURE() << kMatrixFile << " lacks the line\n" << name << "\t" << line;
}

bool names_a_rule_and_no_namespace(const Error& refusal, const std::string& space) {
  return refusal.message().starts_with("Permission denied: the token lacks ") && !refusal.message().contains(space);
}

TEST(AclMatrix, AnObjectIsJudgedByItsOwnNamespace) {
  Guarded cluster;
  SimServer& server = cluster.servers[0];
  schema::NodeRegisterRequest node;
  const std::string json = std::format(
      R"({{"ID": "{}", "SecretID": "s", "Name": "n", "Datacenter": "dc1", "Status": "ready",
           "Drivers": {{"mock_driver": {{"Detected": true, "Healthy": true}}}},
           "NodeResources": {{"Cpu": {{"CpuShares": 4000}}, "Memory": {{"MemoryMB": 4096}}, "Disk": {{"DiskMB": 10000}}}}}})",
      NodeId::random(cluster.servers.rng).text());
  ASSERT_TRUE(schema::read_json(json, node.mutable_node()).ok());
  ASSERT_TRUE(server.call<endpoint::Method::kNodeRegister>(node).ok());
  cluster.job("marked");
  cluster.servers.loop.run_for(2s);
  const state::Snapshot snapshot = server.replica().snapshot();
  const auto allocs = snapshot.allocs_by_job("default", "marked", state::Incarnation::kAny);
  ASSERT_EQ(allocs.size(), 1U);
  const schema::Allocation alloc = allocs[0].decode(state::WithJob::kYes);
  ASSERT_FALSE(alloc.deployment_id().empty());
  const std::string token =
      cluster.token(R"(namespace "*" { policy = "write" }  namespace "default" { policy = "deny" })").secret;
  const endpoint::CallContext context{
      .home = &server.loop(), .token = Secret(token), .peer = {endpoint::CertificateRole::kServer, ""}};
  for (const endpoint::Row& row : endpoint::rows()) {
    if (row.source != endpoint::NamespaceSource::kObject) continue;
    const std::unique_ptr<endpoint::Message> request = endpoint::new_request(row.method);
    for (const auto& [name, id] :
         {std::pair{"alloc_id", alloc.id()}, {"eval_id", alloc.eval_id()}, {"deployment_id", alloc.deployment_id()}}) {
      if (const auto* field = request->GetDescriptor()->FindFieldByName(name))
        request->GetReflection()->SetString(request.get(), field, id);
    }
    if (auto* health = dynamic_cast<schema::DeploymentAllocHealthRequest*>(request.get()))
      health->add_healthy_allocation_ids(alloc.id());
    if (row.kind == endpoint::Kind::kStream) {
      const auto stream = finish(cluster.servers.loop, server.router().open(row.method, *request, context));
      EXPECT_TRUE(!stream.ok() && names_a_rule_and_no_namespace(stream.error(), alloc.namespace_())) << row.name;
      continue;
    }
    const auto reply = finish(cluster.servers.loop, server.router().call(row.method, *request, context));
    if (reply.ok() && row.name.ends_with(".Allocations"))
      EXPECT_FALSE(schema::write_json(**reply).contains(alloc.id())) << row.name;
    else EXPECT_TRUE(!reply.ok() && names_a_rule_and_no_namespace(reply.error(), alloc.namespace_())) << row.name;
  }
}

// Such rows take the peer's role for proof, and the HTTP API has a server's role.
TEST(AclMatrix, NoRouteLeadsToWhatAgentsAskEachOther) {
  for (const endpoint::HttpRoute& route : endpoint::http_routes())
    EXPECT_NE(endpoint::row(route.method).place, endpoint::Place::kPeer) << route.pattern;
}

}  // namespace
}  // namespace steppe::cluster
