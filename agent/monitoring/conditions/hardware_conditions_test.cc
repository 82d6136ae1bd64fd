#include "agent/monitoring/conditions/hardware_conditions.h"

#include "agent/model/hardware/hardware_faults.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/schema/rollout.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::conditions {
namespace {

class HardwareConditions : public WatchedCluster {
 protected:
  void report_faults(const std::vector<health::Fault>& faults) {
    schema::NodeRegisterRequest request;
    schema::Node& sent = *request.mutable_node() = cluster.snapshot().node(*NodeId::parse(node))->decode();
    model::describe_hardware_faults(faults, sent);
    (*sent.mutable_attributes())["unique.hardware.fault.of_a_later_release.x"] = "is left out";
    cluster.call<endpoint::Method::kNodeRegister>(request);
    pass(std::chrono::seconds(60));
  }
};

TEST_F(HardwareConditions, EachFaultHasItsCauseAndANextStepUntilItEnds) {
  std::vector<health::Fault> faults;
  for (int kind = 0; kind <= static_cast<int>(health::FaultKind::kDataDamaged); ++kind)
    faults.push_back({static_cast<health::FaultKind>(kind), "eth0." + std::to_string(kind), "serial number S1"});
  report_faults(faults);

  EXPECT_EQ(monitor.tracker().active().size(), faults.size()) << account();
  for (const auto& [id, condition] : monitor.tracker().active()) {
    EXPECT_EQ(condition.cause(), "Serial number S1.");
    EXPECT_NE(condition.next_step(), "");
  }

  report_faults({});
  EXPECT_EQ(account(), "");
}

TEST_F(HardwareConditions, ARepairIsAdvisedAfterTheCopy) {
  EXPECT_FALSE(how_to_repair(cluster.snapshot(), node, std::nullopt));

  report_faults({{health::FaultKind::kDataDamaged, "data", "it is damaged"}});
  EXPECT_EQ(
      how_to_repair(cluster.snapshot(), node, Advice("fail over")).value_or("").text(),
      "fail over, or repair the node's damaged partition with `steppe machine repair -node " + node.substr(0, 8) + "`");
}

io::Task<void> report_bypassed_disk(server::Core& core, std::string node) {
  schema::MachineReport machine;
  machine.set_version("0.1.0");
  machine.set_bypassed_disk_by("network");

  server::ItemBatch rows;
  rows.put(tables::kMachines, node, machine);
  EXPECT_TRUE((co_await rows.commit(core)).ok());
}

TEST_F(HardwareConditions, AMachineThatDoesNotRunItsDisksImageSaysSo) {
  cluster.run(report_bypassed_disk(cluster.server->core(), node));
  pass(std::chrono::seconds(3));
  EXPECT_TRUE(account().starts_with("disk-bypassed: The machine has started image 0.1.0 from the network"))
      << account();
}

}  // namespace
}  // namespace steppe::conditions
