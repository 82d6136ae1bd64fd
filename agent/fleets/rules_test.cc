#include "agent/fleets/rules.h"

#include <gtest/gtest.h>

#include <format>
#include <optional>

namespace steppe::fleets::rules_test {

schema::VersionRule rule(const std::string& verb, const std::string& pool, std::optional<uint64_t> version) {
  schema::VersionRule made;
  made.set_hold(verb == "hold");
  if (!pool.empty()) made.mutable_selector()->add_node_pools(pool);
  if (version) made.set_version(*version);
  return made;
}

std::string shown(const schema::JobReleases& releases) {
  std::string text;
  for (const schema::VersionRule& one : releases.rules()) {
    text += std::format("{}={} ", one.selector().node_pools().empty() ? "all" : one.selector().node_pools(0),
                        one.has_version() ? std::to_string(one.version()) : "newest");
  }
  return text;
}

TEST(VersionRules, AHoldOutlastsReleasesAndTheRuleForAllComesLast) {
  schema::JobReleases releases;
  set_rule(releases, rule("hold", "museum", 1));
  set_rule(releases, rule("hold", "", 3));
  set_rule(releases, rule("release", "lab", std::nullopt));
  set_rule(releases, rule("release", "early", 4));
  set_rule(releases, rule("release", "early", 5));
  EXPECT_EQ(shown(releases), "museum=1 early=5 lab=newest all=3 ");

  set_rule(releases, rule("release", "", 5));
  EXPECT_EQ(shown(releases), "museum=1 lab=newest all=5 ");

  set_rule(releases, rule("release", "", std::nullopt));
  EXPECT_TRUE(remove_rule(releases, rule("hold", "lab", 0).selector()));
  EXPECT_FALSE(remove_rule(releases, rule("hold", "lab", 0).selector()));
  EXPECT_EQ(shown(releases), "museum=1 ");
}

}  // namespace steppe::fleets::rules_test
