#include "init/upgrade/delta/delta.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::delta {
namespace {

class DeltaTest : public testing::Test {
 protected:
  std::string noise(size_t size) {
    std::string bytes(size, '\0');
    rng_.fill(std::as_writable_bytes(std::span(bytes)));
    return bytes;
  }
  Result<> make_between(const std::string& base, const std::string& target) {
    tree_.write("base", base);
    tree_.write("target", target);
    return make({tree_.at("base"), tree_.at("target"), tree_.at("delta")}, Bytes{target.size() / 2});
  }
  Result<std::string> rebuilt(size_t size) {
    STEPPE_TRY_VOID(apply({tree_.at("base"), tree_.at("rebuilt"), tree_.at("delta")}, Bytes{size}));
    return kernel::read_host_file(tree_.at("rebuilt"), Bytes::mib(64));
  }

  SeededRng rng_{1};
  kernel::TestTree tree_;
};

TEST_F(DeltaTest, HoldsLittleMoreThanWhatIsNewWhereverTheRestHasMoved) {
  const std::string front = noise(7'000'000), back = noise(9'000'000), target = back + noise(100'000) + front;
  ASSERT_TRUE(make_between(front + back, target).ok());

  EXPECT_LT(std::filesystem::file_size(tree_.at("delta")), 150'000U);
  EXPECT_TRUE(rebuilt(target.size()).value() == target);
}

TEST_F(DeltaTest, IsNotMadeBetweenUnrelatedFiles) {
  EXPECT_EQ(make_between(noise(300'000), noise(300'000)).error().code(), Code::kExhausted);
  EXPECT_EQ(tree_.read("delta"), "(missing)");
}

TEST_F(DeltaTest, NeverGivesOtherBytesWhenItIsDamagedOrCut) {
  const std::string base = noise(20'000), target = base + noise(100) + base;
  ASSERT_TRUE(make_between(base, target).ok());
  const std::string whole = tree_.read("delta");

  for (size_t at = 0; at < whole.size(); ++at) {
    std::string damaged = whole;
    damaged[at] ^= 1;
    tree_.write("delta", damaged);
    EXPECT_TRUE(rebuilt(target.size()).value_or(target) == target) << at;

    tree_.write("delta", whole.substr(0, at));
    EXPECT_EQ(rebuilt(target.size()).error().code(), Code::kCorrupt) << at;
  }
}

TEST_F(DeltaTest, RefusesAnotherBaseAndAnotherSize) {
  const std::string base = noise(20'000);
  ASSERT_TRUE(make_between(base, base).ok());
  EXPECT_EQ(rebuilt(base.size() - 1).error().code(), Code::kCorrupt);
  EXPECT_EQ(rebuilt(base.size() + 1).error().code(), Code::kCorrupt);

  tree_.write("base", noise(20'000));
  EXPECT_EQ(rebuilt(base.size()).error().code(), Code::kCorrupt);
  EXPECT_EQ(tree_.read("rebuilt"), "(missing)");
}

TEST_F(DeltaTest, AppliesTheFixture) {
  const std::string target = kernel::read_host_file("tests/data/delta-1/target").value();
  std::filesystem::copy("tests/data/delta-1", tree_.at());
  EXPECT_EQ(rebuilt(target.size()).value(), target);
}

}  // namespace
}  // namespace steppe::delta
