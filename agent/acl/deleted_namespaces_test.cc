#include "agent/acl/deleted_namespaces.h"

#include <gtest/gtest.h>

#include "agent/acl/token_identity.h"
#include "agent/schema/acl.pb.h"

namespace steppe::acl {
namespace {

constexpr const char* kRulesOfTeam = R"(
  namespace "blue" {
    policy = "write"
    variables { path "*" { capabilities = ["read"] } }
  }
  namespace "red" { policy = "write" }
  namespace "black" { policy = "deny" }
  namespace "b*" { policy = "read" })";

TEST(DeletedNamespaces, APolicyNamesThoseInWhichItGivesRights) {
  schema::ACLPolicy policy;
  policy.set_rules(kRulesOfTeam);
  policy.mutable_job()->set_namespace_("jobs");
  for (const char* space : {"blue", "jobs"}) EXPECT_TRUE(names_namespace(policy, space)) << space;
  for (const char* space : {"black", "brown"}) EXPECT_FALSE(names_namespace(policy, space)) << space;

  policy.add_deleted_namespaces("jobs");
  EXPECT_FALSE(is_attached(policy));
}

TEST(DeletedNamespaces, OnlyTheEarlierPolicyLosesItsRights) {
  using enum endpoint::Capability;
  Compiler compiler;
  schema::ACLGrant grant;
  grant.add_rules(kRulesOfTeam);
  EXPECT_TRUE(compiler.compile(grant).value()->allows(kSubmitJob, "blue"));

  grant.add_deleted_namespaces()->set_name("blue");
  const IdentityPtr earlier = compiler.compile(grant).value();
  EXPECT_FALSE(earlier->allows(kReadJob, "blue"));
  EXPECT_FALSE(earlier->allows_variable(endpoint::VariableAccess::kRead, "blue", "db"));
  EXPECT_TRUE(earlier->allows(kSubmitJob, "red"));

  grant.add_rules(R"(namespace "blue" { policy = "read" })");
  const IdentityPtr both = compiler.compile(grant).value();
  EXPECT_TRUE(both->allows(kReadJob, "blue"));
  EXPECT_FALSE(both->allows(kSubmitJob, "blue"));
}

}  // namespace
}  // namespace steppe::acl
