#include "agent/services/catalog/connect.h"

#include <gtest/gtest.h>

#include <array>

#include "init/base/rng.h"

namespace steppe::catalog {
namespace {

void add_intention(schema::IntentionSet& set, const char* source, const char* destination, const char* action) {
  schema::Intention& one = *set.add_intentions();
  one.set_source(source);
  one.set_destination(destination);
  one.set_action(action);
}

TEST(Intentions, TheDestinationCountsBeforeTheSource) {
  schema::IntentionSet set;
  EXPECT_FALSE(allows_connection(set, "web", "db"));
  add_intention(set, "*", "*", "allow");
  EXPECT_TRUE(allows_connection(set, "web", "db"));
  add_intention(set, "web", "*", "deny");
  EXPECT_FALSE(allows_connection(set, "web", "db"));
  add_intention(set, "*", "db", "allow");
  EXPECT_TRUE(allows_connection(set, "web", "db"));
  add_intention(set, "web", "db", "deny");
  EXPECT_FALSE(allows_connection(set, "web", "db"));
  EXPECT_TRUE(allows_connection(set, "api", "db"));
  EXPECT_FALSE(allows_connection(set, "Web", "DB"));
}

TEST(Intentions, ASidecarsListSaysTheSameAsACheck) {
  constexpr std::array kNames{"*", "a", "b"};
  SeededRng rng(1);
  for (int round = 0; round < 500; ++round) {
    schema::IntentionSet set;
    set.set_allows_by_default(rng.below(2) == 0);
    for (const char* source : kNames) {
      for (const char* destination : kNames) {
        if (rng.below(3) == 0) add_intention(set, source, destination, rng.below(2) == 0 ? "allow" : "deny");
      }
    }
    const std::map<std::string, bool> sources = sources_of(set, "a");
    for (const char* source : {"a", "b", "c"})
      EXPECT_EQ(sources.at(sources.contains(source) ? source : "*"), allows_connection(set, source, "a"));
  }
}

}  // namespace
}  // namespace steppe::catalog
