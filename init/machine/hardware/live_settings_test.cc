#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "init/machine/hardware/cards.h"
#include "init/machine/hardware/sysfs_values.h"
#include "init/machine/hardware/zram_swap.h"
#include "init/sys/kernel/test_tree.h"

namespace steppe::hardware {
namespace {

std::string shown(const Findings& findings) {
  std::string text;
  for (const Finding& one : findings)
    text += (one.cause == Finding::Cause::kRefused ? "refused " : "noted ") + one.text + ";";
  return text;
}

TEST(Sysfs, WritesWhatMatchesAndRestoresIt) {
  const kernel::TestTree tree;
  for (const std::string disk : {"sda", "sdb"})
    tree.write("sys/block/" + disk + "/queue/scheduler", "none [mq-deadline]\n");
  SysfsValues sysfs(tree.at());

  const machine::TextMap wanted{{"block/sd*/queue/scheduler", "none"},
                                {"block/sdb/queue/scheduler", "bfq"},
                                {"block/nvme*/queue/scheduler", "none"}};
  EXPECT_EQ(shown(sysfs.apply(wanted)), "noted sysfs block/nvme*/queue/scheduler: this machine has no such file;");
  EXPECT_EQ(tree.read("sys/block/sda/queue/scheduler") + tree.read("sys/block/sdb/queue/scheduler"), "none\nbfq\n");

  tree.write("sys/block/nvme0n1/queue/scheduler", "[kyber] none\n");
  EXPECT_EQ(shown(sysfs.apply(wanted)), "");
  EXPECT_EQ(tree.read("sys/block/nvme0n1/queue/scheduler"), "none\n");

  EXPECT_EQ(shown(sysfs.apply({})), "");
  EXPECT_EQ(tree.read("sys/block/sdb/queue/scheduler"), "mq-deadline\n");
}

TEST(Sysfs, OnlyANewRefusalFailsATrial) {
  const kernel::TestTree tree;
  tree.make_directory("sys/block/sda/queue");
  std::filesystem::create_symlink("/proc/self/stat", tree.at("sys/block/sda/queue/scheduler"));  // It takes no write.
  const machine::HardwareSettings settings{.sysfs = {{"block/*/queue/scheduler", "x"}, {"block/*/queue/absent", "1"}}};

  const Findings findings = SysfsValues(tree.at()).apply(settings.sysfs);
  EXPECT_EQ(new_refusal(findings, {}, settings), "sysfs block/sda/queue/scheduler: the kernel refuses \"x\"");
  EXPECT_EQ(new_refusal(findings, settings, settings), "");
}

class Cards : public testing::Test {
 protected:
  Cards() {
    for (const std::string number : {"0", "1"}) {
      const std::string link = "sys/class/net/eth" + number;
      tree_.write(link + "/ifindex", number);
      tree_.write(link + "/address", "02:00:00:00:00:0" + number + "\n");
      tree_.make_directory(link + "/device");
      std::filesystem::create_symlink(number == "0" ? "../e1000e" : "../r8169", tree_.at(link + "/device/driver"));
    }
    tree_.write("sys/class/net/br0/ifindex", "9");
  }

  Result<bool> read(const std::string& card, std::string_view name) {
    const auto found = switches_.find(card + " " + std::string(name));
    if (found == switches_.end()) return {Code::kUnsupported, "none"};
    return found->second;
  }
  Result<> set(const std::string& card, std::string_view name, bool on) {
    if (name != "lro") switches_.at(card + " " + std::string(name)) = on;
    return {};
  }

  kernel::TestTree tree_;
  std::map<std::string, bool> switches_{
      {"eth0 tso", true}, {"eth0 lro", false}, {"eth0 wake_on_lan", false}, {"eth1 tso", true}};
  CardSwitches cards_{tree_.at(), {std::bind_front(&Cards::read, this), std::bind_front(&Cards::set, this)}};
};

TEST_F(Cards, WakeOnLanIsArmedUnlessItIsTurnedOff) {
  EXPECT_EQ(list_cards(tree_.at()).size(), 2U);
  EXPECT_EQ(shown(cards_.apply({})), "");
  EXPECT_TRUE(switches_["eth0 wake_on_lan"]);

  EXPECT_EQ(shown(cards_.apply({{"all", {.wake_on_lan = false}}})), "");
  EXPECT_FALSE(switches_["eth0 wake_on_lan"]);
}

TEST_F(Cards, OffloadsGoToThoseThatMatchAndComeBack) {
  EXPECT_EQ(shown(cards_.apply({{"intel", {.driver = "e1000*", .offloads = {{"tso", false}}, .eee = false}}})), "");
  EXPECT_FALSE(switches_["eth0 tso"]);
  EXPECT_TRUE(switches_["eth1 tso"]);

  (void)cards_.apply({});
  EXPECT_TRUE(switches_["eth0 tso"]);
}

TEST_F(Cards, WhatIsLackingIsNotedAndWhatIsNotTakenIsRefused) {
  const machine::HardwareSettings settings{.cards = {{"a", {.name = "eth0", .offloads = {{"lro", true}}, .eee = true}},
                                                     {"b", {.mac = "04:*", .offloads = {{"tso", false}}}}}};
  const Findings findings = cards_.apply(settings.cards);
  EXPECT_EQ(shown(findings),
            "noted card \"b\": no card matches it;refused card eth0: the driver e1000e refuses lro = true;"
            "noted card eth0: it has no eee;");
  EXPECT_THAT(new_refusal(findings, {}, settings), testing::HasSubstr("lro"));
}

TEST(Ethtool, ReadsTheRealKernel) {
  EXPECT_TRUE(ethtool::read_card_switch("lo", "sg").value());
  EXPECT_EQ(ethtool::read_card_switch("lo", "wake_on_lan").ok(), false);
}

TEST(Zram, HasTheHeaderOfASwapAreaAndNotesAMissingModule) {
  const std::string header = swap_header(Bytes::mib(1), 4096);
  EXPECT_EQ(hex(as_bytes(header.substr(1024, 12))), "01000000ff00000000000000");
  EXPECT_EQ(header.substr(4086), "SWAPSPACE2");

  const kernel::TestTree tree;
  tree.make_directory("run/steppe");
  EXPECT_THAT(shown(apply_zram(tree.at(), machine::ZramSettings())),
              testing::StartsWith("noted zram: this machine lacks"));
  EXPECT_EQ(shown(apply_zram(tree.at(), std::nullopt)), "");
}

}  // namespace
}  // namespace steppe::hardware
