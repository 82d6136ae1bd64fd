#include "agent/services/catalog/copy_file.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::catalog {
namespace {

std::string first_version() { return kernel::read_host_file("tests/data/catalog-copy-1").value(); }

TEST(CopyFile, VersionOneHasItsInstancesNodesServersAndIntentions) {
  const Catalog first = decode_copy(first_version()).value();
  const Catalog again = decode_copy(encode_copy(first)).value();

  for (const Catalog* catalog : {&first, &again}) {
    ASSERT_EQ(catalog->named("api").size(), 1U);
    EXPECT_EQ(catalog->named("api")[0].address(), "10.99.0.1");
    EXPECT_EQ(catalog->nodes().size(), 2U);
    EXPECT_EQ(catalog->servers.size(), 1U);
    EXPECT_EQ(catalog->intentions.intentions_size(), 1);
  }
}

TEST(CopyFile, AnEdgeNodesCopyNamesItsTopics) {
  const Catalog part = decode_copy(kernel::read_host_file("tests/data/catalog-copy-1-edge").value()).value();
  EXPECT_EQ(part.named("by-dns").size(), 1U);
  EXPECT_TRUE(topic::covers(part.topics, topic::service("by-dns")));
  EXPECT_FALSE(topic::covers(part.topics, topic::service("unasked")));
  EXPECT_EQ(decode_copy(encode_copy(part))->topics, part.topics);

  EXPECT_TRUE(topic::covers(decode_copy(first_version())->topics, topic::service("unasked")));
}

TEST(CopyFile, OneThatIsCutOrChangedIsRefused) {
  const std::string whole = first_version();
  SeededRng rng(1);
  for (int i = 0; i < 500; ++i) {
    std::string changed = whole;
    char& byte = changed[rng.below(changed.size())];
    byte = static_cast<char>(byte ^ static_cast<char>(1 + rng.below(255)));

    EXPECT_FALSE(decode_copy(changed).ok());
    EXPECT_FALSE(decode_copy(whole.substr(0, rng.below(whole.size()))).ok());
  }
}

TEST(WriteBudget, ACopyThatChangesAllTheTimeStaysBelowAMebibyteInTenMinutes) {
  for (const size_t size : {size_t{500}, size_t{20'000}, size_t{150'000}}) {
    WriteBudget budget;
    size_t written = 0;
    for (MonoTime now; now < MonoTime() + std::chrono::minutes(10); now = now + budget.spend(size, now))
      written += size;
    EXPECT_LE(written, size_t{1} << 20) << size;
    EXPECT_GE(written, 5 * size);
  }
}

}  // namespace
}  // namespace steppe::catalog
