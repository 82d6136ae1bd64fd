#include "agent/server/rights/grant_limits.h"

#include <gtest/gtest.h>

#include <format>
#include <fstream>

#include "agent/schema/rights.pb.h"
#include "agent/server/rights/task_rules.h"
#include "agent/state/store.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"
#include "init/base/rng.h"

namespace steppe::rights {
namespace {

using RightKind = endpoint::Right::Kind;

std::string path_rule(std::string_view space, std::string_view path, std::string_view word) {
  return std::format(R"(namespace "{}" {{ variables {{ path "{}" {{ capabilities = ["{}"] }} }} }} )", space, path,
                     word);
}

bool team_may_give(const std::string& own, const endpoint::Right& right, const std::string& of_job = "") {
  schema::ACLPolicy attached;
  attached.set_rules(of_job);
  const TaskRules task({&attached, 1}, {"blue", "site", "g", "t", ""});
  return TeamRules(acl::parse_policy(own).value()).covers(task.policy_for({&right, 1}));
}

TEST(GrantLimits, WhatReachesBeyondANamespace) {
  const std::pair<endpoint::Right, bool> cases[] = {{{RightKind::kVariable, "default", "site/db"}, false},
                                                    {{RightKind::kVariable, "red", "site/db"}, true},
                                                    {{RightKind::kPrefix, "*", "site"}, true},
                                                    {{RightKind::kPrefix, "default", "kv:site/"}, false},
                                                    {{RightKind::kPrefix, "default", "kv:"}, true},
                                                    {{RightKind::kPrefix, "default", "k"}, true},
                                                    {{RightKind::kPrefix, "default", "nomad/n"}, true},
                                                    {{RightKind::kVariable, "default", "nomad/nodes/c1"}, true},
                                                    {{RightKind::kCapability, "default", "read-job"}, false},
                                                    {{RightKind::kCapability, "*", "read-job"}, true},
                                                    {{RightKind::kCapability, "default", "alloc-node-exec"}, true},
                                                    {{RightKind::kCapability, "", "node:read"}, false},
                                                    {{RightKind::kCapability, "", "node:write"}, true},
                                                    {{RightKind::kCapability, "", "operator:snapshot-save"}, true}};
  for (const auto& [right, wide] : cases) EXPECT_EQ(is_wide(right, "default"), wide) << right.space << right.name;
}

TEST(GrantLimits, ATeamGivesOnlyWhatItHas) {
  const endpoint::Right one{RightKind::kVariable, "blue", "certs/a"}, all{RightKind::kPrefix, "blue", "certs/"};
  const std::string reads = path_rule("blue", "certs/*", "read");
  EXPECT_TRUE(team_may_give(reads, one));
  EXPECT_TRUE(team_may_give(reads + path_rule("blue", "*", "list") + path_rule("red", "certs/a", "deny"), all));
  EXPECT_FALSE(team_may_give(path_rule("blue", "certs/*", "list"), one));
  EXPECT_FALSE(team_may_give(path_rule("blue", "certs/a", "read"), all));
  EXPECT_FALSE(team_may_give(reads + path_rule("blue", "certs/root", "deny"), all));

  // The grant would repeat the right to write, and keep it when the administrator's policy ends.
  EXPECT_FALSE(team_may_give(reads, one, path_rule("blue", "certs/*", "write")));
}

TEST(GrantLimits, AGrantedPrefixHasNoPathThatItsMakerCannotRead) {
  SeededRng rng(75);
  const auto word = [&](std::string_view letters, uint64_t longest) {
    std::string out;
    for (uint64_t left = 1 + rng.below(longest); left > 0; --left) out += letters[rng.below(letters.size())];
    return out;
  };
  const char* words[] = {"read", "read", "list", "deny"};
  int granted = 0;
  for (int round = 0; round < 3000; ++round) {
    std::string own;
    for (uint64_t left = 1 + rng.below(4); left > 0; --left) {
      const std::string path = word("ab*", 3);
      const char* space = rng.below(3) == 0 ? "*" : "blue";
      own += path_rule(space, path, words[rng.below(4)]);
    }
    const std::string prefix = word("ab", 2);
    if (!team_may_give(own, {RightKind::kPrefix, "blue", prefix})) continue;

    ++granted;
    const acl::RuleSet set(acl::parse_policy(own).value());
    for (int tried = 0; tried < 30; ++tried) {
      const std::string path = tried == 0 ? prefix : prefix + word("ab", 3);
      const acl::Rights held = set.rights(acl::Area::kVariable, "blue", path);
      ASSERT_NE(held & acl::rights_of(endpoint::VariableAccess::kRead), 0U) << own << " " << prefix << " " << path;
    }
  }
  EXPECT_GT(granted, 100);
}

TEST(TeamGrants, TheRowOfTheFirstVersionIsRead) {
  std::ifstream file("tests/data/job-grants-1.tsv");
  std::string kind, id, value;
  ASSERT_TRUE(file >> kind >> id >> value);
  schema::LogItems rows;
  *rows.add_writes() = state::encoded_put(kind, id, unhex(value).value());
  state::Store store;
  ASSERT_TRUE(store.apply(1, schema::LOG_ITEMS, as_bytes(rows.SerializeAsString())).ok());

  EXPECT_EQ(tables::kJobGrants.find(store.snapshot(), id)->grants(0).maker_name(), "ci");
  const std::vector<schema::ACLPolicy> policies = policies_of_job(store.snapshot(), "blue", "site");
  const endpoint::Right right{RightKind::kVariable, "blue", "site/db"};
  EXPECT_EQ(TaskRules(policies, {"blue", "site", "g", "t", ""}).standing(right), Standing::kHeld);
  EXPECT_EQ(TaskRules(policies, {"blue", "site", "g", "other", ""}).standing(right), Standing::kMissing);
}

}  // namespace
}  // namespace steppe::rights
