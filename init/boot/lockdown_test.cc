#include "init/boot/lockdown.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <format>
#include <vector>

#include "init/boot/graphics_cards.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::boot {
namespace {

constexpr const char* kSigEnforceFile = "sys/module/module/parameters/sig_enforce";
constexpr const char* kLockdownFile = "sys/kernel/security/lockdown";
constexpr MonoTime kBootTime{1'000};

class LockdownTest : public testing::Test {
 protected:
  LockdownTest() {
    root_.make_directory("run/steppe");
    root_.write(std::string(kLateArgumentsFile), "module.sig_enforce=1\nlockdown=integrity\n");
    root_.write(kSigEnforceFile, "N\n");
    root_.write(kLockdownFile, "[none] integrity confidentiality\n");
  }

  void plug(std::string_view vendor, std::string_view device, std::string_view base_class = "03") const {
    root_.write(std::format("sys/bus/pci/devices/{}{}/modalias", vendor, device),
                std::format("pci:v0000{}d0000{}sv00001043sd00001467bc{}sc00i00\n", vendor, device, base_class));
  }

  std::string in_force() const {
    return late_argument_in_force(root_.at(), "module.sig_enforce") + " " +
           late_argument_in_force(root_.at(), "lockdown");
  }

  bool has_waited() const { return std::filesystem::exists(root_.at(std::string(kWaitedForDriverFile))); }

  Result<> write_as_kernel(const std::string& path, std::string_view value) {
    ++writes_;
    if (path == root_.at(refused_)) return {Code::kDenied, "not permitted"};
    if (path == root_.at(ignored_)) return {};

    if (path == root_.at(kSigEnforceFile)) root_.write(kSigEnforceFile, "Y\n");
    if (path == root_.at(kLockdownFile)) root_.write(kLockdownFile, std::format("none [{}]\n", value));
    return {};
  }

  kernel::TestTree root_;
  std::string refused_, ignored_;
  int writes_ = 0;
  std::vector<std::string> said_;
  Lockdown lockdown_{root_.at(),
                     [this](const std::string& path, std::string_view value) { return write_as_kernel(path, value); },
                     [this](std::string_view line) { said_.emplace_back(line); }};
};

TEST_F(LockdownTest, IsRaisedFirstOfAllWithoutACardThatTheDriverKnows) {
  plug("1002", "73BF");
  plug("10DE", "1180");        // Kepler
  plug("10DE", "1AEF", "04");  // sound
  lockdown_.begin();

  EXPECT_EQ(in_force(), "1 integrity");
  EXPECT_FALSE(has_waited());
  EXPECT_EQ(said_, std::vector<std::string>{"the kernel is locked down: module.sig_enforce=1 lockdown=integrity"});
}

TEST_F(LockdownTest, WaitsOnARigUntilItIsRaised) {
  plug("10DE", "2206");
  lockdown_.begin();
  lockdown_.tick(kBootTime);
  EXPECT_EQ(in_force(), "0 none");
  EXPECT_TRUE(has_waited());

  EXPECT_TRUE(lockdown_.raise().ok());
  EXPECT_EQ(in_force(), "1 integrity");

  lockdown_.tick(kBootTime + Lockdown::kMaxWait);
  EXPECT_TRUE(lockdown_.raise().ok());
  EXPECT_EQ(said_.size(), 2U);
}

TEST_F(LockdownTest, IsRaisedAtTheDeadline) {
  plug("10DE", "1B80");
  lockdown_.begin();
  lockdown_.tick(kBootTime);
  lockdown_.tick(kBootTime + (Lockdown::kMaxWait - std::chrono::seconds(1)));
  EXPECT_EQ(in_force(), "0 none");

  lockdown_.tick(kBootTime + Lockdown::kMaxWait);
  EXPECT_EQ(in_force(), "1 integrity");
}

TEST_F(LockdownTest, DoesNotWaitUnderSecureBoot) {
  plug("10DE", "2206");
  root_.write(std::string(kLateArgumentsFile), "module.sig_enforce=1\nlockdown=confidentiality\n");
  root_.write(kLockdownFile, "none [integrity] confidentiality\n");
  lockdown_.begin();

  EXPECT_EQ(in_force(), "1 confidentiality");
  EXPECT_FALSE(has_waited());
}

TEST_F(LockdownTest, LeavesAHigherLevelAsItIs) {
  root_.write(kLockdownFile, "none integrity [confidentiality]\n");
  EXPECT_TRUE(lockdown_.raise().ok());
  EXPECT_EQ(in_force(), "1 confidentiality");
}

TEST_F(LockdownTest, HasNothingToDoForAnImageWithoutTheDriver) {
  plug("10DE", "2206");
  std::filesystem::remove(root_.at(std::string(kLateArgumentsFile)));
  lockdown_.begin();

  EXPECT_TRUE(lockdown_.raise().ok());
  EXPECT_EQ(writes_, 0);
  EXPECT_TRUE(said_.empty());
}

TEST_F(LockdownTest, FailsUntilTheKernelShowsBoth) {
  refused_ = kSigEnforceFile;
  lockdown_.begin();
  EXPECT_EQ(said_, std::vector<std::string>{"cannot raise module.sig_enforce=1: not permitted"});
  EXPECT_EQ(in_force(), "0 integrity");

  ignored_ = std::exchange(refused_, "");
  EXPECT_EQ(lockdown_.raise().error().message(), "cannot raise module.sig_enforce=1: the kernel shows \"0\"");

  ignored_.clear();
  EXPECT_TRUE(lockdown_.raise().ok());
}

TEST_F(LockdownTest, FailsWithoutSecurityfs) {
  plug("10DE", "2206");
  std::filesystem::remove(root_.at(kLockdownFile));
  Lockdown real(root_.at(), write_kernel_file, [](std::string_view) {});
  root_.write(std::string(kLateArgumentsFile), "lockdown=integrity\n");
  real.begin();

  EXPECT_FALSE(has_waited());
  EXPECT_EQ(real.raise().error().code(), Code::kNotFound);
}

TEST_F(LockdownTest, CardsAreKnownByTheirIds) {
  plug("10DE", "2B85");
  plug("8086", "15BC", "02");
  EXPECT_EQ(graphics_cards(root_.at()), (std::vector<GraphicsCard>{{0x10de, 0x2b85}}));

  using enum NvidiaSupport;
  const std::pair<uint16_t, NvidiaSupport> borders[] = {{0x12ba, kNone}, {0x1340, kClosedOnly}, {0x1df6, kClosedOnly},
                                                        {0x1e02, kBoth}, {0x28f8, kBoth},       {0x2901, kOpenOnly}};
  for (const auto& [device, support] : borders) EXPECT_EQ(nvidia_support({0x10de, device}), support) << device;
  EXPECT_EQ(nvidia_support({0x1002, 0x1e02}), kNone);
}

}  // namespace
}  // namespace steppe::boot
