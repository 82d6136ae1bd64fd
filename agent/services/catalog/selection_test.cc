#include "agent/services/catalog/selection.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::catalog {
namespace {

schema::ServiceSet offering(const std::string& id, const std::vector<std::string>& names, int64_t port = 80) {
  schema::ServiceSet set;
  set.set_id(id);
  set.set_job_id("job");
  for (const std::string& name : names) {
    schema::ServiceInstance& service = *set.add_services();
    service.set_name(name);
    service.set_port(port);
  }
  return set;
}

// Each reply has one set at most. Returns whether anything differed.
bool exchange_once(const Catalog::Sets& selected, HeldSets& held, Catalog& copy) {
  schema::CatalogSelection asked;
  held.describe(asked);
  schema::CatalogWatchReply reply;
  const bool differs =
      add_differences(selected, std::set<uint64_t>(asked.held().begin(), asked.held().end()), 1, reply);

  held.take(reply);
  for (const schema::ServiceSet& set : reply.sets()) copy.put(set, 1);
  for (const std::string& id : reply.removed()) {
    EXPECT_FALSE(selected.contains(id));
    copy.remove(id, 1);
  }
  return differs;
}

TEST(Selection, HasOwnSetsWholeAndOfOthersOnlyWhatIsNamed) {
  Catalog all;
  all.put(offering("own", {"web", "sensor"}), 1);
  all.put(offering("other", {"Web", "ledger"}), 1);
  all.put(offering("unrelated", {"ledger"}), 1);

  const Catalog::Sets selected = select_sets(all, {topic::service("WEB")}, {"own"});
  ASSERT_EQ(selected.size(), 2U);
  EXPECT_EQ(selected.at("own").services_size(), 2);
  ASSERT_EQ(selected.at("other").services_size(), 1);
  EXPECT_EQ(selected.at("other").services(0).name(), "Web");
}

TEST(Selection, ACopyConvergesWhateverItHasMissed) {
  SeededRng rng(1);
  Catalog all, copy;
  HeldSets held;
  const auto any_of = [&](uint64_t count) { return std::to_string(rng.below(count)); };

  for (int round = 0; round < 300; ++round) {
    for (int change = 0; change < 4; ++change) all.put(offering(any_of(12), {any_of(3), any_of(3)}, round), 1);
    all.remove(any_of(12), 1);

    const Catalog::Sets selected = select_sets(all, {topic::service(any_of(2))}, {});
    for (size_t replies = 0; exchange_once(selected, held, copy); ++replies) ASSERT_LE(replies, selected.size());

    ASSERT_EQ(copy.sets().size(), selected.size());
    for (const auto& [id, set] : selected) ASSERT_EQ(copy.sets().at(id).SerializeAsString(), set.SerializeAsString());
  }
}

TEST(WantedTopics, ListingsExpireBeforeNames) {
  WantedTopics wanted;
  EXPECT_TRUE(wanted.use(topic::kEverything, {}));
  EXPECT_TRUE(wanted.use(topic::service("web"), {}));
  EXPECT_FALSE(wanted.use(topic::service("Web"), {}));
  EXPECT_FALSE(wanted.use(topic::service("\xff"), {}));

  wanted.expire(MonoTime() + std::chrono::hours(2));
  EXPECT_EQ(wanted.topics(), topic::Set{topic::service("web")});
  wanted.expire(MonoTime() + std::chrono::days(31));
  EXPECT_TRUE(wanted.topics().empty());
}

TEST(WantedTopics, AFloodOfNamesLeavesThoseInUse) {
  WantedTopics wanted;
  for (int64_t at = 0; at < 1000; ++at) {
    EXPECT_EQ(wanted.use(topic::service("web"), MonoTime{at}), at == 0);
    wanted.use(topic::service(std::to_string(at)), MonoTime{at});
  }
  EXPECT_EQ(wanted.topics().size(), topic::kMostTopics);
}

}  // namespace
}  // namespace steppe::catalog
