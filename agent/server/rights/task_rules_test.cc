#include "agent/server/rights/task_rules.h"

#include <gtest/gtest.h>

#include "init/base/text.h"

namespace steppe::rights {
namespace {

using endpoint::Right;

TaskRules rules_with(const std::vector<std::string>& texts) {
  std::vector<schema::ACLPolicy> policies;
  for (const std::string& text : texts) policies.emplace_back().set_rules(text);
  return {policies, {"default", "shop", "g", "t", ""}};
}

Right variable(std::string path) { return {Right::Kind::kVariable, "default", std::move(path)}; }

TEST(TaskRules, TheRulesForEachRightAllowIt) {
  std::vector<Right> all = {variable("kv:ü x$y"),
                            {Right::Kind::kPrefix, "other", "a/", endpoint::VariableAccess::kDestroy}};
  for (uint8_t number = 0; number < std::to_underlying(endpoint::Capability::kAnyToken); ++number) {
    const auto one = static_cast<endpoint::Capability>(number);
    all.push_back({Right::Kind::kCapability, namespaced(one) ? "default" : "", std::string(capability_name(one))});
  }

  for (const Right& right : all) {
    ASSERT_EQ(rules_with({}).standing(right), Standing::kMissing) << right.name;
    const std::string line = rules_in_one_line(rules_with({}).policy_for({&right, 1}));
    const TaskRules after = rules_with({line});
    EXPECT_EQ(after.standing(right), Standing::kHeld) << line;
    EXPECT_EQ(after.standing(variable("kv:other")), Standing::kMissing);
  }
}

TEST(TaskRules, AGrantTakesNothingAway) {
  const std::string wide = R"(namespace "*" { policy = "read" variables { path "a/*" { capabilities = ["write"] } } })";
  const Right read = variable("a/b");
  const TaskRules after = rules_with({wide, rules_with({wide}).policy_for({&read, 1}).rules()});

  EXPECT_EQ(after.standing(read), Standing::kHeld);
  EXPECT_EQ(after.standing({read.kind, "default", "a/b", endpoint::VariableAccess::kWrite}), Standing::kHeld);
  EXPECT_EQ(after.standing({Right::Kind::kCapability, "default", "read-job"}), Standing::kHeld);
}

TEST(TaskRules, NeitherADenyNorAJobsNamesWidenAGrant) {
  const TaskRules rules =
      rules_with({R"(namespace "default" { variables { path "a/*" { capabilities = ["deny"] } } })"});
  EXPECT_EQ(rules.standing(variable("a/b")), Standing::kDenied);
  EXPECT_EQ(rules.standing(variable("nomad/jobs/shop/g")), Standing::kHeld);
  EXPECT_EQ(rules.standing({Right::Kind::kVariable, "*", "b"}), Standing::kUnnamable);
  for (const char* path : {"*", "b\" {}", "${b}", "b\n", "`b`", "\xff"})
    EXPECT_EQ(rules.standing(variable(path)), Standing::kUnnamable) << path;
}

}  // namespace

}  // namespace steppe::rights
