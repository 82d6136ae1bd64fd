#include "drivers/oci/loader_cache.h"

#include <gtest/gtest.h>

#include <format>
#include "init/base/rng.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::oci {
namespace {

const std::map<std::string, std::string> kCuda{{"libcuda.so.1", "/nvidia/libcuda.so.1"}};

std::string own_cache() { return kernel::read_host_file("/etc/ld.so.cache").value_or(""); }

std::string listed_by_ldconfig(std::string_view cache) {
  const kernel::TestTree tree;
  tree.write("cache", cache);
  EXPECT_EQ(
      std::system(std::format("/sbin/ldconfig -p -C {} | grep '=>' >{}", tree.at("cache"), tree.at("list")).c_str()),
      0);
  return tree.read("list");
}

TEST(LoaderCache, keeps_ldconfigs_entries_and_their_order) {
  EXPECT_EQ(listed_by_ldconfig(add_to_loader_cache(own_cache(), {})), listed_by_ldconfig(own_cache()));
  EXPECT_TRUE(listed_by_ldconfig(add_to_loader_cache(own_cache(), kCuda)).contains("=> /nvidia/libcuda.so.1"));
}

TEST(LoaderCache, a_damaged_one_gives_a_whole_one_or_none) {
  SeededRng rng(1);
  for (int round = 0; round < 200; ++round) {
    std::string cache = own_cache();
    cache[rng.below(200)] = static_cast<char>(rng.below(256));
    cache.resize(rng.below(cache.size()));

    const std::string once = add_to_loader_cache(cache, kCuda);
    EXPECT_EQ(add_to_loader_cache(once, kCuda), once);
  }
}

}  // namespace
}  // namespace steppe::oci
