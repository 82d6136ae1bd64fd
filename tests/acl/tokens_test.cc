// Tokens, policies and roles through the API: on servers, on agents that are none, and across regions.
#include "agent/schema/machine.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "tests/acl/guarded.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;

TEST(AclTokens, BootstrapHappensOnceAndAgainByItsIndex) {
  Guarded cluster;
  const uint64_t index = cluster.servers[0].replica().snapshot().item_index(tables::kAclBootstrap);
  EXPECT_EQ(cluster.ask("", "PUT /v1/acl/bootstrap").body,
            std::format("ACL bootstrap already done (reset index: {})", index));
  cluster.api.reset();
  cluster.servers[0].stop();
  SimServer::Options options = guarded_options();
  options.acl.reset_index = index;
  ASSERT_TRUE(cluster.servers[0].start(options));
  ASSERT_NE(cluster.servers.wait_for_leader(), nullptr);
  cluster.api.emplace(cluster.servers, "10.0.0.1", cluster.servers[0].loop(), cluster.servers[0].router());
  EXPECT_EQ(cluster.ask("", "PUT /v1/acl/bootstrap", R"({"BootstrapSecret": "short"})").body, "invalid acl token");
  const std::string chosen = "2b778dd9-f5f1-6f29-b4b4-9a5fa948757a";
  EXPECT_EQ(field_of(cluster.ask("", "PUT /v1/acl/bootstrap", R"({"BootstrapSecret": ")" + chosen + "\"}"), "SecretID"),
            chosen);
  EXPECT_TRUE(cluster.ask("", "PUT /v1/acl/bootstrap").body.starts_with("Invalid bootstrap reset index"));
  EXPECT_EQ(cluster.ask(chosen, "GET /v1/acl/tokens").status, 200);
  cluster.must("DELETE /v1/acl/token/" + field_of(cluster.ask(chosen, "GET /v1/acl/token/self"), "AccessorID"));
  EXPECT_EQ(cluster.ask(chosen, "GET /v1/acl/tokens").status, 403);
  const std::string twin = std::format(
      R"({{"Type": "client", "Policies": ["p"], "AccessorID": "{}", "SecretID": "{}"}})", chosen, cluster.root);
  EXPECT_EQ(cluster.ask(cluster.root, "PUT /v1/acl/token", twin).body, "another token has this secret");
}

TEST(AclTokens, WhatIsRefused) {
  Guarded cluster;
  const std::pair<const char*, const char*> cases[] = {
      {R"({"Type": "client"})", "client token missing policies or roles"},
      {R"({"Type": "management", "Policies": ["a"]})", "cannot be associated"},
      {R"({"Type": "root"})", "must be client or management"},
      {R"({"Type": "management", "ExpirationTTL": "1s"})", "less than 1m0s"},
      {R"({"Type": "management", "ExpirationTTL": 9223372036854775807})", "more than 24h0m0s"},
      {R"({"Type": "management", "ExpirationTTL": "-1h"})", "negative"},
      {R"({"Type": "management", "ExpirationTTL": {}})", "ExpirationTTL"},
      {R"({"Type": "management", "ExpirationTime": "2001-01-01T00:00:00Z"})", "before create time"},
      {R"({"Type": "management", "AccessorID": "x"})", "cannot find token x"},
      {R"({"Type": "client", "Roles": [{"Name": "none"}]})", "cannot find role none"}};
  for (const auto& [body, why] : cases) {
    const http::Response answer = cluster.ask(cluster.root, "PUT /v1/acl/token", body);
    EXPECT_TRUE(answer.status == 400 && answer.body.contains(why)) << body << ": " << answer.body;
  }
}

TEST(AclTokens, WhatIsNotThereIsNotFound) {
  Guarded cluster;
  const std::string none = "11111111-2222-3333-4444-555555555555";
  for (const auto& [line, status, body] : std::vector<std::tuple<std::string, int, std::string>>{
           {"DELETE /v1/acl/role/" + none, 404, "ACL role not found"},
           {"DELETE /v1/acl/binding-rule/" + none, 404, "ACL binding rule not found"},
           {"DELETE /v1/acl/auth-method/none", 404, "ACL auth method not found"},
           {"GET /v1/acl/role/" + none, 404, "ACL role not found"},
           {"GET /v1/acl/token/" + none, 404, "ACL token not found"},
           {"GET /v1/acl/token/zz", 404, "ACL token not found"}}) {
    const http::Response answer = cluster.ask(cluster.root, line);
    EXPECT_TRUE(answer.status == status && answer.body.contains(body)) << line << answer.status << answer.body;
  }
}

TEST(AclTokens, OneWithRolesShowsAListOfPolicies) {
  Guarded cluster;
  cluster.policy("p", kReadsDefault);
  cluster.must("PUT /v1/acl/role", R"({"Name": "r", "Policies": [{"Name": "p"}]})");
  EXPECT_TRUE(cluster.must("PUT /v1/acl/token", R"({"Type": "client", "Roles": [{"Name": "r"}]})")
                  .body.contains(R"("Policies":[])"));
  EXPECT_TRUE(cluster.must("GET /v1/acl/token/self").body.contains(R"("Policies":null)"));
}

TEST(AclTokens, ManagementAloneWritesToANamespaceThatIsNotThere) {
  Guarded cluster;
  const auto team =
      cluster.token("namespace \"team-*\" {\n variables {\n path \"*\" { capabilities = [\"write\"] }\n}\n}");
  const std::string line = "PUT /v1/var/a?namespace=team-x", items = R"({"Items": {"k": "v"}})";
  EXPECT_EQ(cluster.ask(team.secret, line, items).body, R"(variable "a" is in nonexistent namespace "team-x")");
  cluster.must(line, items);
  cluster.must("PUT /v1/namespace", R"({"Name": "team-x"})");
  EXPECT_EQ(cluster.ask(team.secret, line, items).status, 200);
}

TEST(AclTokens, AHolderSeesWhatIsItsOwn) {
  Guarded cluster;
  const auto own = cluster.token(kReadsDefault), other = cluster.token(kReadsDefault);
  EXPECT_EQ(field_of(cluster.ask(own.secret, "GET /v1/acl/token/self"), "SecretID"), own.secret);
  EXPECT_EQ(cluster.ask(own.secret, "GET /v1/acl/token/" + other.accessor).status, 403);
  EXPECT_EQ(cluster.ask(own.secret, "GET /v1/acl/policy/" + other.policy).status, 403);
  EXPECT_EQ(field_of(cluster.ask(own.secret, "GET /v1/acl/policy/" + own.policy), "Rules"), kReadsDefault);
  const std::string listed = cluster.ask(own.secret, "GET /v1/acl/policies").body;
  EXPECT_TRUE(listed.contains(own.policy) && !listed.contains(other.policy)) << listed;
  const std::string tokens = cluster.must("GET /v1/acl/tokens").body;
  EXPECT_TRUE(tokens.contains(own.accessor) && !tokens.contains(own.secret)) << tokens;
  for (const std::string& no_secret : {own.accessor, endpoint::token_digest(own.secret)})
    EXPECT_EQ(cluster.ask(no_secret, "GET /v1/jobs").body, "Permission denied");
}

TEST(AclTokens, WithoutATokenOneSeesTheAnonymousPolicyAlone) {
  Guarded cluster;
  const auto other = cluster.token(kReadsDefault);
  const std::string role = field_of(
      cluster.must("PUT /v1/acl/role", std::format(R"({{"Name": "r", "Policies": [{{"Name": "{}"}}]}})", other.policy)),
      "ID");
  for (const char* list : {"GET /v1/acl/policies", "GET /v1/acl/policy/self", "GET /v1/acl/roles"})
    EXPECT_EQ(trim(cluster.ask("", list).body), "[]") << list;
  cluster.policy("anonymous", kReadsDefault);
  const std::string listed = cluster.ask("", "GET /v1/acl/policies").body;
  EXPECT_TRUE(listed.contains("anonymous") && !listed.contains(other.policy)) << listed;
  EXPECT_EQ(field_of(cluster.ask("", "GET /v1/acl/policy/anonymous"), "Rules"), kReadsDefault);
  EXPECT_EQ(cluster.ask(other.secret, "GET /v1/acl/policy/anonymous").status, 403);
  for (const std::string& path : {"policy/" + other.policy, "role/" + role, std::string("role/name/r"),
                                  "token/" + other.accessor, std::string("token/self")})
    EXPECT_EQ(cluster.ask("", "GET /v1/acl/" + path).status, 403) << path;
}

TEST(AclTokens, OneIsUploadedToItsPathAndNoUpdateBringsItBack) {
  Guarded cluster;
  const std::string accessor = "4b778dd9-f5f1-6f29-b4b4-9a5fa948757a", secret = "3b778dd9-f5f1-6f29-b4b4-9a5fa948757a";
  const std::string path = " /v1/acl/token/" + accessor;
  cluster.must("PUT" + path,
               std::format(R"({{"Type": "client", "Policies": ["p"], "AccessorID": "{}", "SecretID": "{}"}})", accessor,
                           secret));
  const http::Response read = cluster.ask(secret, "GET /v1/acl/token/self");
  EXPECT_EQ(field_of(read, "AccessorID"), accessor);
  cluster.must("DELETE" + path);
  EXPECT_EQ(cluster.ask(cluster.root, "PUT" + path, read.body).body, "cannot find token " + accessor);
}

TEST(AclTokens, TheyAreListedOldestFirstInPages) {
  Guarded cluster;
  std::vector<std::string> made{field_of(cluster.must("GET /v1/acl/token/self"), "AccessorID")};
  for (int i = 0; i < 12; ++i) made.push_back(cluster.token("").accessor);
  for (const char* order : {"", "&reverse=true"}) {
    std::string all, next;
    do {
      const http::Response page =
          cluster.must(std::format("GET /v1/acl/tokens?per_page=5&next_token={}{}", next, order));
      const std::string* more = http::find_header(page.headers, "X-Nomad-NextToken");
      next = more == nullptr ? "" : *more;
      all += page.body;
    } while (!next.empty());
    size_t at = 0;
    for (const std::string& accessor : made) {
      at = all.find(accessor, at);
      EXPECT_TRUE(at != std::string::npos && at == all.rfind(accessor)) << accessor << order;
    }
    std::ranges::reverse(made);
  }
}

TEST(AclTokens, ARoleGivesItsPoliciesWhileItLasts) {
  Guarded cluster;
  cluster.policy("reads", kReadsDefault);
  const std::string body = R"({"Name": "team", "Policies": [{"Name": "reads"}]})";
  const std::string role = field_of(cluster.must("PUT /v1/acl/role", body), "ID");
  EXPECT_EQ(cluster.ask(cluster.root, "PUT /v1/acl/role", body).body, "role with name team already exists");
  const std::string token =
      field_of(cluster.must("PUT /v1/acl/token", R"({"Type": "client", "Roles": [{"Name": "team"}]})"), "SecretID");
  EXPECT_EQ(cluster.ask(token, "GET /v1/jobs").status, 200);
  EXPECT_EQ(field_of(cluster.ask(token, "GET /v1/acl/role/name/team"), "ID"), role);
  EXPECT_EQ(cluster.ask(cluster.token("").secret, "GET /v1/acl/role/" + role).status, 403);
  cluster.must("DELETE /v1/acl/role/" + role);
  cluster.must("PUT /v1/acl/role", body);
  EXPECT_EQ(cluster.ask(token, "GET /v1/jobs").status, 403) << "the name is the same, the role is another";
}

TEST(AclTokens, PoolsVolumesAndPurgesAskForTheirOwnRights) {
  Guarded cluster;
  const std::string token = cluster
                                .token(R"(
    namespace "default" { capabilities = ["register-job", "deregister-job"] }
    node_pool "team-*" { policy = "write" }
    host_volume "logs" { policy = "read" })")
                                .secret;
  EXPECT_EQ(cluster.ask(token, "PUT /v1/node/pools", R"({"Name": "team-a"})").status, 200);
  EXPECT_EQ(cluster.ask(token, "PUT /v1/node/pools", R"({"Name": "gpu"})").status, 403);
  EXPECT_EQ(cluster.ask(token, "GET /v1/node/pool/default").status, 403);
  const std::string pools = cluster.ask(token, "GET /v1/node/pools").body;
  EXPECT_TRUE(pools.contains("team-a") && !pools.contains("\"default\"")) << pools;
  const auto with_volume = [&](const std::string& source, bool read_only) {
    schema::JobRegisterRequest request = small_job("web");
    auto& volume = (*request.mutable_job()->mutable_task_groups(0)->mutable_volumes())["v"];
    volume.set_type("host");
    volume.set_source(source);
    volume.set_read_only(read_only);
    return cluster.ask(token, "PUT /v1/jobs", schema::write_json(request)).status;
  };
  EXPECT_EQ(with_volume("logs", false), 403);
  EXPECT_EQ(with_volume("data", true), 403);
  EXPECT_EQ(with_volume("logs", true), 200);
  EXPECT_EQ(cluster.ask(token, "DELETE /v1/job/web?purge=true").status, 403);
  EXPECT_EQ(cluster.ask(token, "DELETE /v1/job/web").status, 200);
}

TEST(AclTokens, ExpiredOnesAreSweptAndSecretsOutliveARotation) {
  Guarded cluster;
  const auto brief = cluster.token(kReadsDefault, R"(, "ExpirationTTL": "1m")"), lasting = cluster.token(kReadsDefault);
  const std::string old_key = cluster.servers[0].replica().core().keyring->active()->id;
  cluster.must("PUT /v1/operator/keyring/rotate");  // a full one is also of what earlier keys sealed
  cluster.must("PUT /v1/operator/keyring/rotate?full=true");
  cluster.servers.loop.shift_wall(2h);
  EXPECT_EQ(cluster.ask(brief.secret, "GET /v1/jobs").body, "ACL token expired");
  cluster.servers.loop.run_for(6min);
  EXPECT_EQ(cluster.ask(brief.secret, "GET /v1/jobs").body, "Permission denied");
  cluster.must("DELETE /v1/operator/keyring/key/" + old_key);
  EXPECT_EQ(field_of(cluster.must("GET /v1/acl/token/" + lasting.accessor), "SecretID"), lasting.secret);
}

TEST(AclTokens, ThreeServersKnowANewTokenAtOnceAndKeepItWithoutTheLeader) {
  Guarded cluster(guarded_options(3));
  SimServers& servers = cluster.servers;
  servers.network.weather.latency = 20ms;
  SimServer* leader = servers.wait_for_leader();
  SimServer& follower = servers[leader == &servers[1] ? 2 : 1];
  Front api(servers, follower.ip(), follower.loop(), follower.router());
  const auto token = cluster.token(kReadsDefault);
  EXPECT_EQ(api(token.secret, "GET /v1/jobs?stale").status, 200);
  EXPECT_EQ(api("", "GET /v1/jobs").status, 403);
  cluster.api.reset();
  leader->cut_power();
  ASSERT_NE(servers.wait_for_leader(), nullptr);
  EXPECT_EQ(api(cluster.root, "DELETE /v1/acl/token/" + token.accessor).status, 200);
  EXPECT_EQ(api(token.secret, "GET /v1/jobs").status, 403);
}

io::Task<Outcome<>> tell_name(std::string name, schema::MachineInfoReply& reply) {
  reply.set_name(std::move(name));
  co_return Outcome<>();
}

void serve_machine(PlainAgent& agent, const std::string& name) {
  agent.dispatcher.add<Method::kMachineInfo>(
      agent.servers.loop, [name](const auto&, const auto&, auto& reply) { return tell_name(name, reply); });
}

TEST(AclAgents, OneThatIsNoServerJudgesForItself) {
  Guarded cluster;
  PlainAgent agent(cluster.servers, "10.0.0.7");
  serve_machine(agent, "own");
  const auto status = [&](const std::string& token) { return (*agent.api)(token, "GET /v1/machine/info").status; };
  const auto revoked = cluster.token(R"(agent { policy = "read" })");
  EXPECT_EQ(status(""), 403);
  EXPECT_EQ(status(revoked.secret), 200);
  cluster.must("DELETE /v1/acl/token/" + revoked.accessor);
  cluster.servers.loop.run_for(1s);
  EXPECT_EQ(status(revoked.secret), 403);
  EXPECT_EQ(status(cluster.root), 200);
  cluster.servers.network.cut_both("10.0.0.1", "10.0.0.7");
  cluster.servers.loop.run_for(10s);
  EXPECT_EQ(status(cluster.root), 200) << "what it heard last holds for a while";
  EXPECT_NE(status(revoked.secret), 200);
  cluster.servers.loop.run_for(30s);
  EXPECT_EQ(status(cluster.root), 500);
}

// Notes what a node is shown, and has no ACLs of its own.
class NosyResolver final : public endpoint::Resolver {
 public:
  Outcome<acl::IdentityPtr> resolve(const Secret&) const override { return endpoint::management_identity("anybody"); }
  Outcome<acl::IdentityPtr> known(const endpoint::Asking& asking) const override {
    shown = asking.context;
    return resolve({});
  }
  mutable endpoint::CallContext shown;
};

TEST(AclAgents, MachineVerbsReachAnotherNodeByAgentWrite) {
  Guarded cluster;
  PlainAgent asked(cluster.servers, "10.0.0.7"), meant(cluster.servers, "10.0.0.8");
  serve_machine(asked, "asked");
  serve_machine(meant, "meant");
  const std::string line = "GET /v1/node/" + meant.node_id + "/machine/info";
  const std::string writes = cluster.token(R"(agent { policy = "write" })").secret;
  EXPECT_EQ(field_of((*asked.api)(writes, line), "Name"), "meant");
  EXPECT_EQ((*asked.api)(cluster.token(R"(agent { policy = "read" })").secret, line).status, 403);
  EXPECT_EQ((*asked.api)("", line).status, 403);
  EXPECT_EQ(field_of((*asked.api)(writes, "GET /v1/machine/info?region=global"), "Name"), "asked");
  cluster.servers.network.cut_both("10.0.0.1", "10.0.0.7");
  cluster.servers.loop.run_for(2min);
  EXPECT_EQ((*asked.api)(writes, line).body, "No path to node") << "and not the machine that is at hand";
}

TEST(AclAgents, ANodeLearnsNoTokenAndOneWithoutAclsIsGuardedByTheServer) {
  Guarded cluster;
  const NosyResolver nosy;
  PlainAgent node(cluster.servers, "10.0.0.7", &nosy), other(cluster.servers, "10.0.0.8");
  serve_machine(node, "nosy");
  serve_machine(other, "other");
  const std::string line = "GET /v1/node/" + node.node_id + "/machine/info";
  EXPECT_TRUE(cluster.ask(cluster.root, line).body.contains("machine_api"));
  node.dispatcher.open_machine_verbs();
  EXPECT_EQ(cluster.ask("", line).status, 403);
  EXPECT_EQ(cluster.ask(cluster.root, line).status, 200);
  EXPECT_TRUE(nosy.shown.token.empty());
  ASSERT_FALSE(nosy.shown.token_digest.empty());
  schema::MachineRequest request;
  request.set_node_id(other.node_id);
  const endpoint::CallContext replayed{.home = &cluster.servers.loop, .token_digest = nosy.shown.token_digest};
  const auto answer = finish(cluster.servers.loop, node.ways.leader()->call(Method::kMachineInfo, request, replayed));
  EXPECT_EQ(answer.ok() ? 200 : answer.error().http_status(), 403);
}

TEST(AclRegions, TheAuthorityKeepsWhatAllShare) {
  SimServer::Options options = guarded_options();
  options.acl.authoritative_region = "global";
  Guarded cluster(options, 1);
  SimServers& servers = cluster.servers;
  const auto global = cluster.token(kReadsDefault, R"(, "Global": true)"), local = cluster.token(kReadsDefault);
  // More than a page.
  server::ItemBatch many;
  for (int i = 0; i < 1500; ++i) many.put(tables::kAclPolicies, std::format("many-{}", i), {});
  ASSERT_TRUE(finish(servers.loop, many.commit(servers[0].replica().core())).ok());
  options.region = "west";
  options.acl.replication_token = Secret(cluster.root);
  ASSERT_TRUE(servers[1].start(options));
  servers.loop.run_for(5s);
  cluster.must("PUT /v1/agent/join?address=10.0.0.2:4647");
  servers.loop.run_for(10s);
  Front west(servers, "10.0.0.2", servers[1].loop(), servers[1].router());
  EXPECT_EQ(field_of(west(global.secret, "GET /v1/acl/token/self"), "SecretID"), global.secret);
  EXPECT_EQ(west(global.secret, "GET /v1/jobs").status, 200);
  EXPECT_EQ(west(local.secret, "GET /v1/jobs").status, 403);
  EXPECT_EQ(west(local.secret, "GET /v1/jobs?region=global").status, 200);
  EXPECT_EQ(west(cluster.root, "GET /v1/acl/policy/many-999").status, 200);
  EXPECT_TRUE(west("", "PUT /v1/acl/bootstrap").body.starts_with("ACL bootstrap already done"));

  EXPECT_EQ(west(cluster.root, "PUT /v1/acl/policy/new?region=west", Guarded::policy_json("new", kReadsDefault)).status,
            200);
  cluster.must("GET /v1/acl/policy/new");
  const std::string of_west =
      field_of(west(cluster.root, "PUT /v1/acl/token", R"({"Type": "client", "Policies": ["new"]})"), "SecretID");
  EXPECT_EQ(west(cluster.root, "DELETE /v1/acl/token/" + global.accessor).status, 200);
  cluster.must("DELETE /v1/acl/policy/many-999");
  servers.loop.run_for(2s);
  EXPECT_EQ(west(global.secret, "GET /v1/jobs").status, 403);
  EXPECT_EQ(west(cluster.root, "GET /v1/acl/policy/many-999").status, 404);
  EXPECT_EQ(west(of_west, "GET /v1/jobs").status, 200);
  EXPECT_EQ(cluster.ask(of_west, "GET /v1/jobs").status, 403);
  schema::ACLOneTimeAnswer once;
  ASSERT_TRUE(schema::read_json(west(of_west, "PUT /v1/acl/token/onetime").body, &once).ok());
  const std::string exchange = std::format(R"({{"OneTimeSecretID": "{}"}})", once.made().secret_id());
  EXPECT_EQ(cluster.ask("", "PUT /v1/acl/token/onetime/exchange", exchange).status, 403);
  EXPECT_TRUE(west("", "PUT /v1/acl/token/onetime/exchange", exchange).body.contains(of_west));
}

}  // namespace
}  // namespace steppe::cluster
