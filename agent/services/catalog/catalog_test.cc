#include "agent/services/catalog/catalog.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <format>

#include "init/base/rng.h"

namespace steppe::catalog {
namespace {

schema::ServiceSet set_with(const std::string& id, const std::vector<std::string>& names,
                            const std::string& job = "job") {
  schema::ServiceSet set;
  set.set_id(id);
  set.set_job_id(job);
  for (const std::string& name : names) {
    schema::ServiceInstance& service = *set.add_services();
    service.set_id(std::format("{}-{}", id, name));
    service.set_name(name);
  }
  return set;
}

std::set<std::string> ids_in(const std::vector<Endpoint>& endpoints) {
  std::set<std::string> out;
  for (const Endpoint& endpoint : endpoints) out.insert(endpoint.service->id());
  return out;
}

TEST(Catalog, AgreesWithAPlainListAndWakesWhomAChangeConcerns) {
  const std::vector<std::string> names = {"a", "b", "c", "d"};
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    SeededRng rng(seed);
    Catalog catalog;
    std::map<std::string, std::vector<std::string>> plain;
    for (uint64_t index = 1; index <= 100; ++index) {
      std::map<std::string, std::set<std::string>> before;
      for (const std::string& name : names) before[name] = ids_in(catalog.named(name));
      const std::string id = std::to_string(rng.below(5));
      std::vector<std::string>& own = plain[id] = names;
      std::erase_if(own, [&](const std::string&) { return rng.below(3) != 0; });
      if (own.empty()) catalog.remove(id, index);
      else catalog.put(set_with(id, own), index);
      for (const std::string& name : names) {
        std::set<std::string> wanted;
        for (const auto& [set, its] : plain) {
          if (std::ranges::contains(its, name)) wanted.insert(std::format("{}-{}", set, name));
        }
        ASSERT_EQ(ids_in(catalog.named(name)), wanted) << "seed " << seed;
        if (wanted != before[name]) ASSERT_EQ(catalog.index_of(name), index) << "seed " << seed;
      }
    }
  }
}

TEST(Catalog, AChangeOfOneServiceLeavesTheIndexOfOthers) {
  Catalog catalog;
  catalog.put(set_with("1", {"web"}), 5);
  catalog.put(set_with("2", {"db"}), 6);
  catalog.put(set_with("2", {"db"}), 7);
  EXPECT_EQ(catalog.index_of("WEB"), 5U);
  EXPECT_EQ(catalog.index_of("absent"), 0U);
}

TEST(Catalog, AJobsServiceHidesOneFromOutside) {
  Catalog catalog;
  catalog.put(set_with("node/n/web", {"Web"}, ""), 1);
  EXPECT_EQ(ids_in(catalog.named("web")), std::set<std::string>{"node/n/web-Web"});
  catalog.put(set_with("1", {"web"}), 2);
  EXPECT_EQ(ids_in(catalog.named("web")), std::set<std::string>{"1-web"});
}

TEST(Catalog, AKeyKeepsItsChoiceWhenOthersGo) {
  Catalog catalog;
  for (int i = 0; i < 8; ++i) catalog.put(set_with(std::to_string(i), {"web"}), 1);
  const auto chosen = [&](const std::string& key) {
    std::vector<Endpoint> all = catalog.named("web");
    choose(all, 1, key);
    return all.at(0).set->id();
  };
  std::map<std::string, std::string> before;
  std::set<std::string> used;
  for (int key = 0; key < 100; ++key) used.insert(before[std::to_string(key)] = chosen(std::to_string(key)));
  EXPECT_EQ(used.size(), 8U);
  catalog.remove("3", 2);
  for (const auto& [key, id] : before) EXPECT_TRUE(id == "3" || chosen(key) == id);
}

}  // namespace
}  // namespace steppe::catalog
