#include <gtest/gtest.h>

#include <algorithm>
#include <format>

#include "agent/acl/auth_method.h"
#include "agent/acl/token_identity.h"
#include "agent/endpoint/denial.h"
#include "agent/schema/codec.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::acl {
namespace {

using enum endpoint::Capability;
using endpoint::VariableAccess;

IdentityPtr holder_of(const std::vector<std::string>& policies, schema::ACLGrant grant = {}) {
  for (const std::string& text : policies) grant.add_rules(text);
  Result<IdentityPtr> identity = Compiler().compile(grant);
  EXPECT_TRUE(identity.ok()) << identity.error().message();
  return identity.value_or(endpoint::granted_identity("nobody", {}));
}

TEST(Policy, BothSyntaxesSayTheSame) {
  const char* hcl = R"(
    namespace "web" {
      policy       = "read"
      capabilities = ["alloc-exec", "csi-read-volume",]
      variables {
        path "app/*" { capabilities = ["read"] }
      }
    }
    node { policy = "write" }
    operator { capabilities = ["keyring-rotate"] })";
  const char* json = R"({"namespace": {"web": {"policy": "read", "capabilities": ["alloc-exec"],
    "variables": [{"path": {"app/*": {"capabilities": ["read"]}}}]}},
    "node": [{"Policy": "write"}], "operator": {"capabilities": ["keyring-rotate"]}})";
  for (const char* text : {hcl, json}) {
    const IdentityPtr who = holder_of({text});
    for (const auto held : {kReadJob, kListJobs, kAllocExec, kNodeRead, kNodeWrite, kKeyringRotate})
      EXPECT_TRUE(who->allows(held, "web")) << endpoint::capability_name(held);
    for (const auto lacked : {kSubmitJob, kReadLogs, kAllocNodeExec, kAgentRead, kOperatorRead, kManagement, kNodeSelf})
      EXPECT_FALSE(who->allows(lacked, "web")) << endpoint::capability_name(lacked);
    EXPECT_TRUE(who->sees_namespace("web") && !who->sees_namespace("web-2"));
    EXPECT_TRUE(who->allows_variable(VariableAccess::kList, "web", "app/a/b"));
    EXPECT_FALSE(who->allows_variable(VariableAccess::kWrite, "web", "app/a"));
    EXPECT_FALSE(who->allows_variable(VariableAccess::kRead, "web", "app"));
  }
}

TEST(Policy, WhatIsNotUnderstoodIsRefused) {
  const std::pair<const char*, const char*> cases[] = {
      {R"(namespace { policy = "read" })", "needs one label"},
      {R"(namespace "a" "b" { policy = "read" })", "policy keys: namespace"},
      {R"(namespace "a b" { policy = "read" })", "Invalid namespace name"},
      {R"(namespace "a" { capabilities = "deny" })", "'capabilities'"},
      {R"(namespace "a" { variables { name = "x" } })", "no variable paths"},
      {R"(namespace "a" { policy = "all" })",
       R"(Invalid namespace policy 'all' for 'a': policy is "read", "write", "scale" or "deny")"},
      {R"(host_volume "v" { capabilities = ["deny", "x"] })",
       "Invalid host volume capability 'x' for 'v': capabilities are mount-readonly, mount-readwrite, deny"},
      {"namespace \"a\" {\n variables {\n path \"x\" { capabilities = [\"fly\"] }\n}\n}",
       "Invalid variable capability 'fly' in namespace a"},
      {R"(node_pool "p" { policy = "all" })", "Invalid node pool policy 'all' for 'p'"},
      {R"(agent { policy = "all" })", R"(Invalid agent policy 'all': policy is "read", "write" or "deny")"},
      {R"(namespace "a" { policy = lower("READ") })", "'policy'"},
      {R"(namespace "a" { policy = "${x}" })", "'policy'"},
      {R"(namespace "a" { capabilities = ["management"] })", "capability 'management'"},
      {R"(namespace "a" { capabilities = ["node:write"] })", "capability 'node:write'"},
      {"namespace \"a\" {\n variables {}\n}", "no variable paths"},
      {"namespace \"a\" {\n variables {\n path \"/x\" {}\n}\n}", "start with '/'"},
      {"namespace \"a\" {\n variables {\n path { capabilities = [\"read\"] }\n}\n}", "needs one label"},
      {R"(node "a" { policy = "read" })", "Invalid node policy"},
      {"node {}", "Invalid node policy"},
      {"node { policy = \"read\" }\nnode { policy = \"deny\" }", "duplicate"},
      {R"(nodes { policy = "read" })", "policy keys: nodes"},
      {"# nothing", "no rules"},
      {"namespace \"a\" {", "Failed to parse"},
      {R"({"namespace": {"policy": "read"}})", "needs one label"}};
  for (const auto& [text, why] : cases) {
    const auto rules = parse_policy(text);
    EXPECT_TRUE(!rules.ok() && rules.error().message().contains(why))
        << text << (rules.ok() ? "" : rules.error().message());
  }
}

// Nomad 1.11.3 takes each of these.
TEST(Policy, AnUnknownKeyIsRefusedUnlessTheStoredPolicyHasIt) {
  const std::pair<const char*, const char*> cases[] = {
      {R"(namespace "a" { name = "b" policy = "read" })", "'name' in namespace"},
      {R"(namespace "a" { polcy = "deny" })", "'polcy' in namespace"},
      {R"(namespace "a" { variable { path "x" { capabilities = ["read"] } } })", "'variable' in namespace"},
      {R"(namespace "a" { variables { n { m = 1 } path "x" { capabilities = ["read"] } } })", "'n' in variables"},
      {R"(namespace "a" { variables { path "x" { policy = 1 } } })", "'policy' in path"},
      {R"(node { policy = "read" capabilities = ["x"] })", "'capabilities' in node"},
      {R"(host_volume "a" { policy = "read" name = "b" })", "'name' in host_volume"},
      {R"({"node_pool": {"a": {"policy": "read", "variables": 2}}})", "'variables' in node_pool"}};
  for (const auto& [text, warning] : cases) {
    std::vector<std::string> warnings;
    ASSERT_TRUE(parse_policy(text, &warnings).ok()) << text;
    EXPECT_TRUE(join(warnings, "; ").starts_with(std::format("the key {} is unknown", warning))) << text;
    EXPECT_FALSE(check_new_policy(text, "").ok()) << text;
    EXPECT_TRUE(check_new_policy(text, text).ok()) << text;
    EXPECT_TRUE(policy_json(text).ok()) << text;
  }

  EXPECT_EQ(check_new_policy(R"(namespace "a" { capabilites = ["deny"] })", cases[0].first).error().message(),
            "the key 'capabilites' in namespace is unknown. Did you mean 'capabilities'?");

  const IdentityPtr who = holder_of({cases[0].first});
  EXPECT_TRUE(who->allows(kReadJob, "a") && !who->sees_namespace("b"));
}

TEST(Policy, TheRuleThatARefusalNamesGivesTheRight) {
  for (uint8_t number = 0; number < std::to_underlying(kAnyToken); ++number) {
    const auto one = static_cast<endpoint::Capability>(number);
    EXPECT_TRUE(holder_of({endpoint::lack_of({one}, "a").rule})->allows(one, "a")) << endpoint::capability_name(one);
  }

  const auto writes = endpoint::VolumeAccess::kReadWrite;
  for (const char* name : {"notes", "a.b[0]"})
    EXPECT_TRUE(holder_of({endpoint::lack_of_host_volume(writes, name).rule})->allows_host_volume(writes, name));
  EXPECT_TRUE(holder_of({endpoint::lack_of_key(VariableAccess::kDestroy, "a/b").rule})
                  ->allows_variable(VariableAccess::kDestroy, "default", "kv:a/b"));
  EXPECT_TRUE(holder_of({endpoint::lack_of_pool(kNodePoolDelete, "p").rule})->allows_pool(kNodePoolDelete, "p"));

  schema::ACLGrant token;
  token.set_accessor_id("a");
  const endpoint::Lack lack = endpoint::lack_of({kManagement});
  EXPECT_EQ(endpoint::denied(*holder_of({}, token), lack).message(),
            "Permission denied: this needs a management token");
  EXPECT_EQ(endpoint::denied(*holder_of({}), lack).message(), "Permission denied");
}

// CVE-2023-1299: no policy is no right. CVE-2023-1296: a deny holds for a task's own variables, too. CVE-2022-3866: it
// lists what it reads.
TEST(Policy, AWorkloadReadsItsOwnVariablesUnlessDenied) {
  schema::ACLGrant task;
  ASSERT_TRUE(
      schema::read_json(R"({"Workload": {"Namespace": "n", "JobID": "api", "Group": "g", "Task": "t"}})", &task).ok());
  const IdentityPtr bare = holder_of({}, task);
  for (unsigned i = 0; i < static_cast<unsigned>(kCount); ++i)
    EXPECT_EQ(bare->allows_somewhere(static_cast<endpoint::Capability>(i)), i == static_cast<unsigned>(kAnyToken));
  for (const auto access : {VariableAccess::kRead, VariableAccess::kList}) {
    for (const char* own : {"nomad/jobs", "nomad/jobs/api", "nomad/jobs/api/g", "nomad/jobs/api/g/t"})
      EXPECT_TRUE(bare->allows_variable(access, "n", own) && !bare->allows_variable(access, "m", own)) << own;
    for (const char* other : {"nomad", "nomad/jobs/api-evil", "nomad/jobs/api/h", "nomad/jobs/api/g/t/x"})
      EXPECT_FALSE(bare->allows_variable(access, "n", other)) << other;
  }
  EXPECT_FALSE(bare->allows_variable(VariableAccess::kWrite, "n", "nomad/jobs/api"));
  for (const char* path : {"nomad/jobs/api", "nomad/*"}) {
    const std::string deny = std::format(
        R"({{"namespace": {{"n": {{"variables": {{"path": {{"{}": {{"capabilities": ["deny"]}}}}}}}}}}}})", path);
    EXPECT_FALSE(holder_of({deny}, task)->allows_variable(VariableAccess::kRead, "n", "nomad/jobs/api")) << path;
  }
}

struct Said {
  std::string name, policy;
};

// The manual's words, without an index: the policies that count for `space`.
std::vector<std::string> counting(const std::vector<Said>& all, const std::string& space) {
  const auto of_name = [&](const std::string& name) {
    std::vector<std::string> policies;
    for (const Said& said : all) {
      if (said.name == name) policies.push_back(said.policy);
    }
    return policies;
  };
  const auto rank = [&](const std::string& name) {
    const auto plain = std::ranges::count_if(name, [](char c) { return c != '*'; });
    return std::tuple(name == space, plain, std::ranges::contains(of_name(name), "deny"), name);
  };
  std::string best;
  for (const Said& said : all) {
    if (glob_match(said.name, space) && (best.empty() || rank(said.name) > rank(best))) best = said.name;
  }
  return of_name(best);
}

TEST(Policy, DecidesAsAPlainModelDoesInAnyOrder) {
  SeededRng rng(18);
  const auto word = [&](std::string_view letters) {
    std::string out;
    for (uint64_t left = 1 + rng.below(4); left > 0; --left) out += letters[rng.below(letters.size())];
    return out;
  };
  const char* kinds[] = {"read", "write", "scale", "deny"};
  int allowed = 0, denied = 0;
  for (int round = 0; round < 400; ++round) {
    std::vector<Said> all;
    std::vector<std::string> policies(1 + rng.below(3));
    for (uint64_t left = 1 + rng.below(8); left > 0; --left) {
      const Said& said = all.emplace_back(word("ab*"), kinds[rng.below(4)]);
      std::string& text = policies[rng.below(policies.size())];
      text.insert(rng.below(2) == 0 ? 0 : text.size(),
                  std::format("namespace \"{}\" {{ policy = \"{}\" }}\n", said.name, said.policy));
    }
    const IdentityPtr who = holder_of(policies);
    for (int asked = 0; asked < 20; ++asked) {
      const std::string space = word("ab");
      const std::vector<std::string> counts = counting(all, space);
      const auto has = [&](const char* kind) {
        return std::ranges::contains(counts, kind) && !std::ranges::contains(counts, "deny");
      };
      ASSERT_EQ(who->allows(kSubmitJob, space), has("write")) << space << "\n" << join(policies, "--\n");
      ASSERT_EQ(who->allows(kListJobs, space), has("write") || has("read")) << space << "\n" << join(policies, "--\n");
      ASSERT_EQ(who->allows(kScaleJob, space), has("write") || has("scale")) << space << "\n" << join(policies, "--\n");
      ++(who->sees_namespace(space) ? allowed : denied);
    }
  }
  EXPECT_GT(std::min(allowed, denied), 1000);
}

TEST(Policy, ADenyOfOnePolicyHoldsAgainstAnother) {
  const IdentityPtr who =
      holder_of({R"(node { policy = "write" }  agent { policy = "write" })", R"(node { policy = "deny" })"});
  EXPECT_FALSE(who->allows(kNodeRead, {}));
  EXPECT_TRUE(who->allows(kAgentRead, {}));
}

schema::Value claims_of(const std::string& json) {
  schema::Value value;
  EXPECT_TRUE(schema::read_json(json, &value).ok()) << json;
  return value;
}

TEST(Login, ClaimsHoldForTheirTimeIssuerAndAudience) {
  schema::ACLAuthConfig config;
  config.add_issuers("ci");
  config.add_audiences("cluster");
  const auto fault = [&](const std::string& members) {
    const Result<> checked = check_claims(claims_of("{" + members + "}"), config, {int64_t{1000} * 1'000'000'000});
    return checked.ok() ? "" : checked.error().message();
  };
  const std::string right = R"("iss": "ci", "aud": ["other", "cluster"])";
  EXPECT_EQ(fault(right + R"(, "exp": 1100)"), "");
  EXPECT_EQ(fault(right + R"(, "iat": 900)"), "");
  EXPECT_EQ(fault(right + R"(, "iat": 100)"), "it has expired");
  EXPECT_EQ(fault(right + R"(, "iat": 100, "exp": 930.5)"), "it has expired");
  EXPECT_EQ(fault(right + R"(, "nbf": 1100, "exp": 2000)"), "it is not valid yet");
  EXPECT_TRUE(fault(right).contains("none of the claims"));
  EXPECT_TRUE(fault(R"("aud": "cluster", "exp": 1100)").contains("issuer"));
  EXPECT_TRUE(fault(R"("iss": "ci", "aud": "cluster-2", "exp": 1100)").contains("audience"));
}

TEST(Login, SelectorsSeeMappedClaims) {
  schema::ACLAuthConfig config;
  (*config.mutable_claim_mappings())["/a~1b/1"] = "second";
  (*config.mutable_claim_mappings())["absent"] = "absent";
  (*config.mutable_list_claim_mappings())["groups"] = "groups";
  const auto claims = map_claims(claims_of(R"({"a/b": [1, 2], "groups": ["ops", "dev"]})"), config).value();
  const std::pair<const char*, bool> cases[] = {{"", true},
                                                {"value.second == 2", true},
                                                {"ops in list.groups", true},
                                                {"op in list.groups", false},
                                                {R"(value.absent == "x")", false},
                                                {"nonsense ==", false}};
  for (const auto& [selector, holds] : cases) {
    schema::ACLBindingRule rule;
    rule.set_selector(selector);
    EXPECT_EQ(selects(rule, claims), holds) << selector;
  }
  EXPECT_EQ(fill_in("team-${value.a}", {{"value.a", "${value.b}"}, {"value.b", "root"}}).value(), "team-${value.b}");
  EXPECT_FALSE(fill_in("${value.none}", {}).ok());
}

}  // namespace
}  // namespace steppe::acl
