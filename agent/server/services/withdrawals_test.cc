#include "agent/server/services/withdrawals.h"

#include <gtest/gtest.h>

namespace steppe::server::withdrawals_test {

schema::ServiceSet set_on(const std::string& node, const std::vector<std::string>& names,
                          const char* status = "passing") {
  schema::ServiceSet set;
  set.set_id(node);
  set.set_node_id(node);
  for (const std::string& name : names) {
    schema::ServiceInstance& service = *set.add_services();
    service.set_id(name);
    service.set_name(name);
    service.add_checks()->set_status(status);
  }
  return set;
}

TEST(Withdrawals, AnInstanceLeavesOnlyIfAPassingOneOfItsNamespaceIsOnALiveHost) {
  const schema::ServiceSet dead = set_on("dead", {"web", "alone", "failing", "doubtful", "foreign"});
  schema::ServiceSet foreign = set_on("a", {"foreign"});
  foreign.set_namespace_("other");

  catalog::Catalog catalog;
  for (const auto& set :
       {dead, foreign, set_on("b", {"web"}), set_on("c", {"failing"}, "critical"), set_on("d", {"doubtful"})})
    catalog.put(set, 1);

  EXPECT_EQ(choose_withdrawals(catalog, {dead}, {"dead", "d"}).at("dead"), std::string("web") + '\0');
  EXPECT_TRUE(choose_withdrawals(catalog, {dead}, {"dead", "d", "b"}).empty());
}

}  // namespace steppe::server::withdrawals_test
