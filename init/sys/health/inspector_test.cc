#include "init/sys/health/inspector.h"

#include <gtest/gtest.h>

#include <format>

#include "init/sys/kernel/test_tree.h"

namespace steppe::health {
namespace {

using namespace std::chrono_literals;

class Inspecting : public testing::Test {
 protected:
  void put(const std::string& directory, const std::map<std::string, std::string>& attributes) {
    for (const auto& [name, value] : attributes) tree.write(std::format("{}/{}", directory, name), value + "\n");
  }
  void remove(const std::string& path) { std::filesystem::remove_all(tree.at(path)); }

  // Returns the causes, one a line.
  std::string after(Duration time) {
    now = now + time;
    std::string causes;
    for (const Fault& fault : inspector.inspect(now).faults) causes += fault.cause + "\n";
    return causes;
  }

  kernel::TestTree tree;
  Inspector inspector{tree.at()};
  MonoTime now{};
};

TEST_F(Inspecting, ADipThatThePisFirmwareRemembersEndsAfterSixHours) {
  inspector.sensors().note_pi_throttled(0x50000, now);
  EXPECT_TRUE(after(5h).contains("voltage"));
  inspector.sensors().note_pi_throttled(0x50000, now);
  EXPECT_EQ(after(2h), "");
  inspector.sensors().note_pi_throttled(0x50005, now);
  EXPECT_TRUE(after(30s).contains("voltage"));
}

TEST_F(Inspecting, AnArrayNamesTheDiskThatWasPulledOut) {
  for (const std::string disk : {"sda", "sdb"}) {
    put("sys/class/block/" + disk, {{"size", "8"}, {"device/serial", "S-" + disk}});
    put("sys/class/block/md0/md", {{"degraded", "0"}, {"raid_disks", "2"}, {"dev-" + disk + "/state", "in_sync"}});
  }
  EXPECT_EQ(after(30s), "");

  remove("sys/class/block/sdb");
  put("sys/class/block/md0/md", {{"degraded", "1"}, {"dev-sdb/state", "faulty"}});
  const std::string cause = "RAID array md0 lacks 1 of its 2 disks: sdb (serial number S-sdb) has failed or is gone\n";
  EXPECT_EQ(after(30s), cause);
  remove("sys/class/block/md0/md/dev-sdb");
  EXPECT_EQ(after(30s), cause);
  EXPECT_TRUE(Inspector(tree.at()).inspect(now).faults.at(0).cause.ends_with("still has sda (serial number S-sda)"));

  put("sys/class/block/md0/md", {{"sync_action", "recover"}});
  EXPECT_TRUE(after(30s).contains("is being rebuilt"));
  put("sys/class/block/md0/md", {{"degraded", "0"}});
  EXPECT_EQ(after(30s), "");
}

TEST_F(Inspecting, ABondNamesTheCardThatCarriesNothing) {
  put("sys/class/net", {{"bonding_masters", "bond0"}, {"bond0/bonding/slaves", "eth0 eth1"}});
  for (const std::string card : {"eth0", "eth1"}) {
    put("sys/class/net/" + card, {{"address", "a"}, {"device/uevent", "PCI_SLOT_NAME=0000:03:00." + card.substr(3)}});
    put("sys/class/net/" + card + "/bonding_slave", {{"mii_status", "up"}, {"perm_hwaddr", "a"}});
  }
  EXPECT_EQ(after(30s), "");

  put("sys/class/net", {{"bond0/bonding/ad_aggregator", "1"}, {"eth1/bonding_slave/ad_aggregator_id", "2"}});
  EXPECT_TRUE(after(30s).contains("LACP"));
  put("sys/class/net/eth1/bonding_slave", {{"mii_status", "down"}});
  EXPECT_EQ(after(30s), "in bond bond0, eth1 (a, PCI slot 0000:03:00.1) has no link\n");

  remove("sys/class/net/eth1");
  put("sys/class/net/bond0/bonding", {{"slaves", "eth0"}});
  for (int look = 0; look < 2; ++look) EXPECT_TRUE(after(30s).ends_with("0000:03:00.1) is gone\n"));
  put("sys/class/net/eth1", {{"address", "a"}});
  EXPECT_EQ(after(30s), "") << "it is no member any more";
}

TEST_F(Inspecting, MemoryErrorsNameTheSlot) {
  const std::string controller = "sys/devices/system/edac/mc/mc0";
  put(controller, {{"ce_count", "230"}, {"dimm0/dimm_ce_count", "0"}});
  put(controller + "/dimm1", {{"dimm_ce_count", "230"}, {"dimm_label", "A2"}, {"dimm_location", "channel 0 slot 1 "}});
  EXPECT_EQ(after(30s),
            "memory module A2 (channel 0 slot 1) has had at least 100 errors that ECC corrected since the machine "
            "started\n");

  put(controller, {{"ue_count", "1"}});
  EXPECT_EQ(inspector.inspect(now).faults.at(1).kind, FaultKind::kMemoryFailing);
}

TEST_F(Inspecting, ThrottlingCountsWhenItTakesTimeAndIsRemembered) {
  const std::string counter = "cpu3/thermal_throttle/package_throttle_total_time_ms";
  put("sys/devices/system/cpu", {{counter, "900000"}, {"cpu3/topology/physical_package_id", "1"}});
  EXPECT_EQ(after(30s), "");
  put("sys/devices/system/cpu", {{counter, "900100"}});
  EXPECT_EQ(after(30s), "");

  put("sys/devices/system/cpu", {{counter, "910000"}});
  EXPECT_EQ(after(30s), "the processor in socket 1 is slowed down by heat\n");
  EXPECT_NE(after(10min), "");
  EXPECT_EQ(after(10min), "");

  put("sys/class/thermal/thermal_zone0",
      {{"type", "soc"}, {"temp", "86000"}, {"trip_point_1_type", "passive"}, {"trip_point_1_temp", "85000"}});
  put("sys/class/hwmon/hwmon0", {{"name", "k10temp"}, {"temp1_input", "95125"}});
  EXPECT_EQ(after(30s),
            "the processor in socket 0 is slowed down by heat\nthe thermal zone soc is slowed down by heat\n");
}

TEST_F(Inspecting, APiReportsItsHeatAndADipBetweenTwoLooks) {
  put("sys/firmware/devicetree/base", {{"model", "Raspberry Pi 4 Model B"}});
  put("sys/class", {{"hwmon/hwmon1/name", "rpi_volt"}, {"thermal/thermal_zone0/temp", "79000"}});
  EXPECT_EQ(after(30s), "");

  for (const char* alarm : {"1", "0"}) {
    put("sys/class/hwmon/hwmon1", {{"in0_lcrit_alarm", alarm}});
    inspector.sensors().glance_at_voltage(now);
  }
  EXPECT_TRUE(after(30s).contains("voltage has been too low"));

  put("sys/class/thermal/thermal_zone0", {{"temp", "81000"}});
  EXPECT_EQ(after(7h), "the processor is slowed down by heat\n");
}

TEST_F(Inspecting, ADriveThatStopsAnsweringStaysWornUntilItIsReplaced) {
  const std::string drive = "sys/class/block/mmcblk0";
  put(drive, {{"size", "8"}, {"device/name", "DG4032"}, {"device/serial", "0x1"}, {"device/life_time", "0x0b 0x01"}});
  const std::string cause = "disk mmcblk0 (DG4032, serial number 0x1) has used 100% of its rated life\n";
  EXPECT_EQ(after(30s), cause);

  remove(drive + "/device/life_time");
  EXPECT_EQ(after(30s), cause);
  put(drive, {{"device/serial", "0x2"}});
  EXPECT_EQ(after(30s), "");
}

TEST_F(Inspecting, TheConnectionTableIsReportedBeforeItIsFull) {
  put("proc/sys/net/netfilter", {{"nf_conntrack_max", "1000"}, {"nf_conntrack_count", "949"}});
  EXPECT_EQ(after(30s), "");
  put("proc/sys/net/netfilter", {{"nf_conntrack_count", "950"}});
  EXPECT_TRUE(after(30s).contains("1000 connections"));
}

}  // namespace
}  // namespace steppe::health
