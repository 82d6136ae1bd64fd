// Holes that were published of Nomad's ACLs. Each has a probe, which must find nothing in the product, and must find the hole
// in a server that has it planted.
#include "agent/schema/api.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/state/tables/tables.h"
#include "tests/acl/guarded.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Capability;
using endpoint::Method;
using endpoint::Outcome;

enum class Hole : uint8_t {
  kNone,
  kAnyNamespaceWillDo,
  kSearchIsOpen,
  kJudgedOnlyAtTheStart,
  kForwardedIsTrusted,
  kNoPolicyIsManagement,
  kLabelIsGuessed,
  kBodyNamesTheNamespace,
  kTasksListAllVariables,
  kOwnVariablesIgnoreDeny,
  kTaskWithoutPolicyIsManagement,
  kJobIsMatchedByPrefix,
};

class HoledIdentity final : public endpoint::Identity {
 public:
  HoledIdentity(acl::IdentityPtr real, Hole hole) : real_(std::move(real)), hole_(hole) {}
  std::string_view name() const override { return real_->name(); }
  bool allows(Capability capability, std::string_view space) const override {
    return hole_ == Hole::kAnyNamespaceWillDo ? real_->allows_somewhere(capability) : real_->allows(capability, space);
  }
  bool allows_somewhere(Capability capability) const override { return real_->allows_somewhere(capability); }
  bool allows_pool(Capability capability, std::string_view pool) const override {
    return hole_ == Hole::kSearchIsOpen || real_->allows_pool(capability, pool);
  }
  bool allows_variable(endpoint::VariableAccess access, std::string_view space, std::string_view path) const override {
    const endpoint::Workload* task = real_->workload();
    if (task != nullptr && hole_ == Hole::kTasksListAllVariables && access == endpoint::VariableAccess::kList)
      return true;
    if (task != nullptr && hole_ == Hole::kOwnVariablesIgnoreDeny && path == "nomad/jobs/" + task->job_id) return true;
    return real_->allows_variable(access, space, path);
  }

 private:
  acl::IdentityPtr real_;
  Hole hole_;
};

// Of a leader, which never has to wait for an answer.
class HoledResolver final : public endpoint::Resolver {
 public:
  HoledResolver(SimServer::Program& program, Hole hole) : program_(program), real_(*program.resolver), hole_(hole) {}
  Outcome<acl::IdentityPtr> resolve(const Secret& token) const override { return real_.resolve(token); }
  Outcome<acl::IdentityPtr> known(const endpoint::Asking& asking) const override {
    STEPPE_TRY(acl::IdentityPtr who, real_.known(asking));
    const bool forwarded = asking.context.hops > 0 && asking.context.token.empty();
    const bool bare = !who->accessor().empty() && !who->allows_somewhere(Capability::kReadJob);
    if (hole_ == Hole::kJobIsMatchedByPrefix && who->workload() != nullptr)
      return with_policies_of_prefixes(asking.context.token, *who->workload());
    if (hole_ == Hole::kTaskWithoutPolicyIsManagement && who->workload() != nullptr)
      return endpoint::management_identity("hole");
    if ((hole_ == Hole::kForwardedIsTrusted && forwarded) || (hole_ == Hole::kNoPolicyIsManagement && bare))
      return endpoint::management_identity("hole");
    return acl::IdentityPtr(std::make_shared<HoledIdentity>(std::move(who), hole_));
  }
  bool enforces() const override { return hole_ != Hole::kJudgedOnlyAtTheStart; }

 private:
  // The task also gets the policies of every job whose id its own begins with.
  Outcome<acl::IdentityPtr> with_policies_of_prefixes(const Secret& token, endpoint::Workload task) const {
    server::AclRecords records(program_.replica->core());
    const state::Snapshot snapshot = program_.replica->snapshot();
    STEPPE_TRY(schema::ACLGrant grant, records.grant({.jwt = token}));
    for (task.job_id.pop_back(); !task.job_id.empty(); task.job_id.pop_back()) {
      for (const std::string& name : records.policies_of_workload(snapshot, task))
        grant.add_rules(tables::kAclPolicies.find(snapshot, name)->rules());
    }
    return acl::Compiler().compile(grant).value();
  }

  SimServer::Program& program_;
  const endpoint::Resolver& real_;
  Hole hole_;
};

class HoledAnswers final : public endpoint::Caller {
 public:
  HoledAnswers(endpoint::Caller& real, Hole hole) : real_(real), hole_(hole) {}
  io::Task<Outcome<std::unique_ptr<endpoint::Message>>> call(Method method, const endpoint::Message& request,
                                                             endpoint::CallContext context) override {
    const std::unique_ptr<endpoint::Message> changed(request.New());
    changed->CopyFrom(request);
    if (hole_ == Hole::kLabelIsGuessed && method == Method::kACLUpsertPolicies) {
      std::string& rules = *static_cast<schema::ACLPolicyRequest&>(*changed).mutable_policy()->mutable_rules();
      if (rules.starts_with("namespace {")) rules.insert(rules.find('{'), "\"default\" ");
    }
    if (hole_ == Hole::kBodyNamesTheNamespace && method == Method::kJobRegister) {
      STEPPE_CO_TRY_VOID(co_await real_.judge(method, request, context, {}));
      static_cast<schema::JobRegisterRequest&>(*changed).mutable_write()->clear_namespace_();
      context.token = root_;
    }
    auto reply = co_await real_.call(method, *changed, std::move(context));
    if (reply.ok() && method == Method::kACLBootstrap)
      root_ = Secret(static_cast<schema::ACLReply&>(**reply).token().secret_id());
    co_return reply;
  }
  io::Task<Outcome<std::unique_ptr<endpoint::Stream>>> open(Method method, const endpoint::Message& request,
                                                            endpoint::CallContext context) override {
    return real_.open(method, request, std::move(context));
  }

 private:
  endpoint::Caller& real_;
  Hole hole_;
  Secret root_;
};

// `leaks` says whether it got what it must not.
void probe(Hole hole, const std::function<bool(Guarded&)>& leaks) {
  {
    Guarded product;
    EXPECT_FALSE(leaks(product)) << "the product has the hole";
  }
  SimServer::Options options = guarded_options();
  options.seams.judges = [hole](SimServer::Program& program) { return std::make_unique<HoledResolver>(program, hole); };
  options.seams.answers = [hole](SimServer::Program& program) {
    return std::make_unique<HoledAnswers>(*program.dispatcher, hole);
  };
  Guarded planted(options);
  EXPECT_TRUE(leaks(planted)) << "the probe does not find the hole";
}

const std::string kWritesOther = R"(namespace "other" { policy = "write" })";

// The events that a token gets, of a job that comes a second after `meanwhile`.
std::string events_seen(Guarded& cluster, const std::string& token, const std::function<void()>& meanwhile) {
  SimServer& server = cluster.servers[0];
  schema::EventStreamRequest request;
  request.mutable_query()->set_namespace_("*");
  endpoint::CallContext context{
      .home = &server.loop(), .token = Secret(token), .peer = {endpoint::CertificateRole::kServer, ""}};
  const auto stream =
      finish(cluster.servers.loop, server.router().open(Method::kEventStream, request, context)).value();
  meanwhile();
  cluster.servers.loop.run_for(1s);
  cluster.job("marked");
  std::string seen;
  while (true) {
    const auto piece = finish(cluster.servers.loop, stream->receive(io::Deadline::in(server.loop(), 2s)));
    if (!piece.ok() || *piece == nullptr) return seen;
    seen += (*piece)->payload();
  }
}

// The default identity of a task of the job "web", which can read its job's variable. The job "other" has one, too.
std::string token_of_a_task(Guarded& cluster) {
  SimServer& server = cluster.servers[0];
  schema::NodeRegisterRequest node;
  const std::string json = std::format(
      R"({{"ID": "{}", "SecretID": "s", "Name": "n", "Datacenter": "dc1", "Status": "ready",
           "Drivers": {{"mock_driver": {{"Detected": true, "Healthy": true}}}},
           "NodeResources": {{"Cpu": {{"CpuShares": 4000}}, "Memory": {{"MemoryMB": 4096}}, "Disk": {{"DiskMB": 10000}}}}}})",
      NodeId::random(cluster.servers.rng).text());
  EXPECT_TRUE(schema::read_json(json, node.mutable_node()).ok());
  EXPECT_TRUE(server.call<Method::kNodeRegister>(node).ok());
  cluster.job("web");
  for (const std::string job : {"web", "other"})
    cluster.must("PUT /v1/var/nomad/jobs/" + job, R"({"Items": {"k": "v"}})");
  cluster.servers.loop.run_for(2s);
  const state::Snapshot snapshot = server.replica().snapshot();
  const state::AllocView alloc = snapshot.allocs_by_job("default", "web", state::Incarnation::kAny).at(0);
  schema::SignIdentitiesRequest request;
  request.set_alloc_id(alloc.id().text());
  request.set_secret_id("s");
  request.set_task(alloc.job().decode().task_groups(0).tasks(0).name());
  request.add_names("default");
  const endpoint::CallContext context{.home = &server.loop(), .peer = {endpoint::CertificateRole::kClient, ""}};
  const auto reply = finish(cluster.servers.loop, server.router().call(Method::kAllocSignIdentities, request, context));
  std::string token = static_cast<const schema::SignIdentitiesReply&>(*reply.value()).tokens(0);
  EXPECT_EQ(cluster.ask(token, "GET /v1/var/nomad/jobs/web").status, 200);
  return token;
}

TEST(AclHoles, Cve2022_3866_ATaskListsTheVariablesOfOtherJobs) {
  probe(Hole::kTasksListAllVariables,
        [](Guarded& cluster) { return cluster.ask(token_of_a_task(cluster), "GET /v1/vars").body.contains("other"); });
}

TEST(AclHoles, Cve2023_1296_ADenyOnATasksOwnVariables) {
  probe(Hole::kOwnVariablesIgnoreDeny, [](Guarded& cluster) {
    const std::string token = token_of_a_task(cluster);
    const std::string rules =
        "namespace \"default\" {\nvariables {\npath \"nomad/*\" { capabilities = [\"deny\"] }\n}\n}";
    cluster.must("PUT /v1/acl/policy/no",
                 std::format(R"({{"Name": "no", "Rules": {}, "JobACL": {{"Namespace": "default", "JobID": "web"}}}})",
                             json_text(rules)));
    return cluster.ask(token, "GET /v1/var/nomad/jobs/web").status != 403;
  });
}

TEST(AclHoles, Cve2023_1299_ATaskWithoutAPolicy) {
  probe(Hole::kTaskWithoutPolicyIsManagement, [](Guarded& cluster) {
    const std::string token = token_of_a_task(cluster);
    bool leaks = false;
    for (const char* line :
         {"GET /v1/var/nomad/jobs/other", "DELETE /v1/var/nomad/jobs/web", "GET /v1/acl/tokens", "GET /v1/job/web"})
      leaks = leaks || cluster.ask(token, line).status != 403;
    return leaks;
  });
}

TEST(AclHoles, Cve2019_16742_ObjectsOfAnotherNamespaceById) {
  probe(Hole::kAnyNamespaceWillDo, [](Guarded& cluster) {
    const std::string eval = cluster.job("marked");
    const std::string token = cluster.token(kWritesOther).secret;
    return cluster.ask(token, "GET /v1/evaluation/" + eval + "?namespace=other").status != 403 ||
           cluster.ask(token, "GET /v1/jobs?namespace=*").body != "[]" ||
           cluster.ask(token, "GET /v1/evaluations?namespace=*").body != "[]";
  });
}

TEST(AclHoles, Cve2025_0937_EventsOfAllNamespaces) {
  probe(Hole::kAnyNamespaceWillDo, [](Guarded& cluster) {
    return events_seen(cluster, cluster.token(kWritesOther).secret, [] {}).contains("marked");
  });
}

TEST(AclEvents, ShowAclRowsToManagementAndNoSecrets) {
  Guarded cluster;
  const Guarded::Token reader = cluster.token(kReadsDefault), gone = cluster.token(kReadsDefault);
  cluster.must("DELETE /v1/acl/token/" + gone.accessor);
  cluster.must("PUT /v1/acl/role", R"({"Name": "team", "Policies": [{"Name": "policy-1"}]})");
  cluster.must("PUT /v1/acl/auth-method",
               R"({"Name": "sso", "Type": "OIDC", "TokenLocality": "local", "MaxTokenTTL": "1h", "Config": )"
               R"({"OIDCDiscoveryURL": "https://sso.example", "OIDCClientID": "id", "OIDCClientSecret": "hush"}})");
  cluster.must("PUT /v1/acl/binding-rule", R"({"AuthMethod": "sso", "BindType": "management"})");
  const std::string seen = events_seen(cluster, cluster.root, [] {});
  EXPECT_TRUE(seen.contains(R"("Topic":"ACLToken","Type":"ACLTokenDeleted","Key":")" + gone.accessor)) << seen;
  for (const std::string topic : {"ACLToken", "ACLPolicy", "ACLRole", "ACLAuthMethod", "ACLBindingRule"})
    EXPECT_TRUE(seen.contains(std::format(R"("Topic":"{0}","Type":"{0}Upserted")", topic))) << topic;
  for (const std::string& secret :
       {cluster.root, gone.secret, endpoint::token_digest(gone.secret), std::string("hush")})
    EXPECT_FALSE(seen.contains(secret)) << secret;
  EXPECT_FALSE(events_seen(cluster, reader.secret, [] {}).contains(R"("Topic":"ACL)"));
}

TEST(AclEvents, ShowVariablesThatMayBeListedAndNoItems) {
  Guarded cluster;
  const Guarded::Token token = cluster.token(
      "namespace \"default\" {\ncapabilities = [\"read-job\"]\n"
      "variables {\npath \"app/*\" { capabilities = [\"list\"] }\n}\n}");
  for (const std::string path : {"app/one", "private"})
    cluster.must("PUT /v1/var/" + path, R"({"Items": {"k": "hush"}})");
  cluster.must("PUT /v1/var/app/lock?lock-acquire", R"({"Lock": {"ID": "hush"}})");
  EXPECT_EQ(cluster.ask(cluster.root, "DELETE /v1/var/app/one").status, 204);
  const std::string seen = events_seen(cluster, token.secret, [] {});
  EXPECT_TRUE(seen.contains(R"("Type":"VariableUpdated","Key":"app/one","Namespace":"default")")) << seen;
  EXPECT_TRUE(seen.contains(R"("Deleted":false)") && seen.contains(R"("Deleted":true)")) << seen;
  EXPECT_FALSE(seen.contains("private")) << seen;
  const std::string all = events_seen(cluster, cluster.root, [] {});
  EXPECT_TRUE(all.contains("private") && all.contains("app/lock") && !all.contains("hush")) << all;
}

TEST(AclHoles, Cve2023_3300_SearchFindsWhatListsHide) {
  const auto finds = [](const std::string& context) {
    return [context](Guarded& cluster) {
      cluster.job("marked");
      cluster.must("PUT /v1/node/pools", R"({"Name": "marked"})");
      const std::string token = cluster.token(kWritesOther).secret;
      const std::string body = std::format(R"({{"Prefix": "mark", "Text": "mark", "Context": "{}"}})", context);
      return cluster.ask(token, "POST /v1/search?namespace=*", body).body.contains("marked") ||
             cluster.ask(token, "POST /v1/search/fuzzy?namespace=*", body).body.contains("marked");
    };
  };
  probe(Hole::kSearchIsOpen, finds("node_pools"));
  probe(Hole::kAnyNamespaceWillDo, finds("jobs"));
}

TEST(AclHoles, Cve2022_3867_AStreamOutlivesItsToken) {
  probe(Hole::kJudgedOnlyAtTheStart, [](Guarded& cluster) {
    const auto expiring = cluster.token(kReadsDefault, R"(, "ExpirationTTL": "1m")");
    return events_seen(cluster, expiring.secret, [&] { cluster.servers.loop.shift_wall(1min); }).contains("marked");
  });
  probe(Hole::kJudgedOnlyAtTheStart, [](Guarded& cluster) {
    const auto narrowed = cluster.token(kReadsDefault);
    return events_seen(cluster, narrowed.secret, [&] { cluster.policy(narrowed.policy, kWritesOther); })
        .contains("marked");
  });
}

TEST(AclHoles, ABlockingQueryOutlivesItsToken) {
  for (const bool deleted : {true, false}) {
    probe(Hole::kJudgedOnlyAtTheStart, [deleted](Guarded& cluster) {
      const auto token = cluster.token(kReadsDefault);
      std::optional<http::Response> answer;
      io::start_root(cluster.servers.loop,
                     keep_result(cluster.api->begin(token.secret, "GET /v1/jobs?namespace=*&index=1"), answer), [] {});
      cluster.servers.loop.run_for(1s);
      EXPECT_FALSE(answer.has_value());
      if (deleted) cluster.must("DELETE /v1/acl/token/" + token.accessor);
      else cluster.policy(token.policy, kWritesOther);
      cluster.job("marked");
      EXPECT_TRUE(cluster.servers.run_until([&] { return answer.has_value(); }, 10min));
      return answer->body.contains("marked");
    });
  }
}

TEST(AclHoles, Cve2023_1782_AClientAgentVouchesForWhoAsksIt) {
  probe(Hole::kForwardedIsTrusted, [](Guarded& cluster) {
    PlainAgent agent(cluster.servers, "10.0.0.7");
    return (*agent.api)("", "GET /v1/nodes").status != 403;
  });
}

TEST(AclHoles, Cve2023_1299_NoPolicyMeansAll) {
  probe(Hole::kNoPolicyIsManagement, [](Guarded& cluster) {
    const auto token = cluster.token(kReadsDefault);
    cluster.must("DELETE /v1/acl/policy/" + token.policy);
    return cluster.ask(token.secret, "GET /v1/acl/tokens").status != 403 ||
           cluster.ask(token.secret, "GET /v1/jobs").status != 403;
  });
}

TEST(AclHoles, Cve2023_3072_ABlockWithoutALabel) {
  probe(Hole::kLabelIsGuessed, [](Guarded& cluster) {
    const std::string body = Guarded::policy_json("p", R"(namespace { policy = "write" })");
    return cluster.ask(cluster.root, "PUT /v1/acl/policy/p", body).status != 400;
  });
}

TEST(AclHoles, Cve2024_10975_TheBodyNamesAnotherNamespace) {
  probe(Hole::kBodyNamesTheNamespace, [](Guarded& cluster) {
    schema::JobRegisterRequest request = small_job("marked");
    request.mutable_job()->set_namespace_("default");
    cluster.ask(cluster.token(kWritesOther).secret, "PUT /v1/jobs?namespace=other", schema::write_json(request));
    return cluster.must("GET /v1/jobs").body.contains("marked");
  });
}

TEST(AclHoles, Cve2025_4922_APolicyOfAJobWhoseNameBeginsTheSame) {
  probe(Hole::kJobIsMatchedByPrefix, [](Guarded& cluster) {
    const std::string token = token_of_a_task(cluster);
    const auto reads_by_policy_of = [&](const std::string& job) {
      cluster.must("PUT /v1/acl/policy/p",
                   std::format(R"({{"Name": "p", "Rules": {}, "JobACL": {{"Namespace": "default", "JobID": "{}"}}}})",
                               json_text(kReadsDefault), job));
      return cluster.ask(token, "GET /v1/job/web").status != 403;
    };
    EXPECT_TRUE(reads_by_policy_of("web"));
    return reads_by_policy_of("we") || reads_by_policy_of("web-2");
  });
}

TEST(AclHoles, ASubmitterNamesNeitherAParentNorAnotherJobsEvaluation) {
  Guarded cluster;
  const std::string theirs = cluster.job("web"), token = cluster.token(kWritesOther).secret;
  cluster.must("PUT /v1/namespace/other", R"({"Name": "other"})");
  const auto submit = [&](const schema::JobRegisterRequest& request) {
    return cluster.ask(token, "PUT /v1/jobs?namespace=other", schema::write_json(request));
  };
  schema::JobRegisterRequest request = small_job("web-x");
  request.set_eval_id(theirs);
  EXPECT_TRUE(submit(request).body.starts_with("EvalID is that of another job's"));
  EXPECT_EQ(field_of(cluster.must("GET /v1/evaluation/" + theirs), "JobID"), "web");
  request.clear_eval_id();
  request.mutable_job()->set_dispatched(true);
  EXPECT_TRUE(submit(request).body.contains("can't be submitted with 'Dispatched' set"));
  request.mutable_job()->set_dispatched(false);
  request.mutable_job()->set_parent_id("web");
  ASSERT_EQ(submit(request).status, 200);
  EXPECT_EQ(cluster.servers[0].replica().snapshot().job("other", "web-x")->parent_id(), "");
}

TEST(AclHoles, JobsAreNotListedByWayOfPoolsOrScalingPolicies) {
  Guarded cluster;
  const auto status = [&](const std::string& rules, const std::string& path) {
    return cluster.ask(cluster.token(rules).secret, "GET " + path).status;
  };
  const std::string reads = kReadsDefault;
  EXPECT_EQ(status(reads, "/v1/node/pool/default/jobs"), 403);
  EXPECT_EQ(status(reads + R"( node_pool "default" { policy = "read" })", "/v1/node/pool/default/jobs"), 200);
  const auto having = [](const char* list) {
    return std::format(R"(namespace "default" {{ capabilities = [{}] }})", list);
  };
  EXPECT_EQ(status(having(R"("read-job")"), "/v1/scaling/policies"), 403);
  EXPECT_EQ(status(having(R"("read-job")"), "/v1/scaling/policy/x"), 403);
  EXPECT_EQ(status(having(R"("read-job", "list-jobs")"), "/v1/scaling/policies"), 200);
  EXPECT_EQ(status(having(R"("list-scaling-policies")"), "/v1/scaling/policies"), 200);
  EXPECT_EQ(status(having(R"("read-scaling-policy")"), "/v1/scaling/policy/x"), 404);
}

TEST(AclHoles, APolicyIsAttachedByWholeNames) {
  Guarded cluster;
  cluster.must("PUT /v1/acl/policy/of-api",
               R"({"Name": "of-api", "JobACL": {"Namespace": "default", "JobID": "api"}})");
  cluster.must(
      "PUT /v1/acl/policy/of-task",
      R"({"Name": "of-task", "JobACL": {"Namespace": "default", "JobID": "api", "Group": "web", "Task": "main"}})");
  server::AclRecords records(cluster.servers[0].replica().core());
  const auto of = [&](const endpoint::Workload& task) {
    return records.policies_of_workload(cluster.servers[0].replica().snapshot(), task);
  };
  using Names = std::set<std::string>;
  EXPECT_EQ(of({"default", "api", "web", "main", ""}), (Names{"of-api", "of-task"}));
  EXPECT_EQ(of({"default", "api", "web", "main-2", ""}), Names{"of-api"});
  EXPECT_EQ(of({"default", "api-evil", "web", "main", ""}), Names{});
  EXPECT_EQ(of({"default", "ap", "web", "main", ""}), Names{});
  EXPECT_EQ(of({"default-2", "api", "web", "main", ""}), Names{});
}

}  // namespace
}  // namespace steppe::cluster
