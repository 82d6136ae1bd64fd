#include "agent/services/catalog/own_sets.h"

#include <gtest/gtest.h>

namespace steppe::catalog {
namespace {

using enum OwnSets::Link;

schema::ServiceSet own_database(const std::string& status) {
  schema::ServiceSet set;
  set.set_id("alloc");
  if (status.empty()) return set;

  set.add_services()->set_name("db");
  set.mutable_services(0)->add_checks()->set_status(status);
  return set;
}

TEST(OwnSets, ALateAnswerOfTheServersChangesNothing) {
  OwnSets own;
  Catalog copy;
  const schema::ServiceSet critical = own_database("critical"), passing = own_database("passing");
  EXPECT_TRUE(own.offer(critical, &copy, 1));
  EXPECT_TRUE(own.offer(passing, &copy, 2));
  EXPECT_EQ(copy.named("db").at(0).status(), kPassing);
  EXPECT_FALSE(own.takes("alloc", &critical, kConnected));

  EXPECT_TRUE(own.offer(own_database(""), &copy, 3));
  EXPECT_FALSE(own.takes("alloc", &passing, kConnected));
  EXPECT_TRUE(copy.sets().empty());
}

TEST(OwnSets, ARemovalCountsOnlyAsADeregistration) {
  OwnSets own;
  Catalog copy;
  const schema::ServiceSet passing = own_database("passing");
  own.offer(passing, &copy, 1);
  EXPECT_TRUE(own.takes("alloc", &passing, kConnected));
  EXPECT_FALSE(own.takes("alloc", nullptr, kCutOff));

  EXPECT_TRUE(own.takes("alloc", &passing, kConnected));
  EXPECT_TRUE(own.takes("alloc", nullptr, kConnected));
}

TEST(OwnSets, AWholeCopyGetsWhatTheServersLack) {
  OwnSets own;
  own.offer(own_database("passing"), nullptr, 0);
  Catalog whole;
  own.lay_over(whole);
  EXPECT_EQ(whole.named("db").size(), 1U);
  EXPECT_FALSE(own.takes("alloc", nullptr, kConnected));
}

}  // namespace
}  // namespace steppe::catalog
