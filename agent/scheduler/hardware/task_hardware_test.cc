#include "agent/scheduler/hardware/task_hardware.h"

#include <gtest/gtest.h>

#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::scheduler {
namespace {

// Cores 0 to 3 and card "a" are on NUMA node 0, cores 4 to 7 and card "b" on node 1.
schema::Node rig_with_two_nodes() {
  schema::Node node;
  for (uint64_t id = 0; id < 8; ++id) {
    schema::CpuCore& core = *node.mutable_node_resources()->mutable_processors()->mutable_topology()->add_cores();
    core.set_id(id);
    core.set_node_id(id / 4);
  }

  schema::NodeDeviceResource& cards = *node.mutable_node_resources()->add_devices();
  cards.set_vendor("nvidia");
  cards.set_type("gpu");
  for (const char* id : {"a", "b"}) {
    schema::NodeDevice& card = *cards.add_instances();
    card.set_id(id);
    card.set_healthy(true);
    card.mutable_locality()->set_numa_node(static_cast<uint64_t>(cards.instances_size() - 1));
  }
  return node;
}

class TaskHardware : public testing::Test {
 protected:
  // Returns the refusal, or the first and last core with the cards.
  std::string assign(int64_t count, uint64_t cards, const std::string& affinity = "", const std::string& listed = "") {
    schema::Task task;
    schema::Resources& asked = *task.mutable_resources();
    asked.set_cores(count);
    asked.mutable_numa()->set_affinity(affinity);
    if (!listed.empty()) asked.mutable_numa()->add_devices(listed);
    if (cards > 0) {
      asked.add_devices()->set_name("gpu");
      asked.mutable_devices(0)->set_count(cards);
    }

    schema::AllocatedTaskResources given;
    if (std::string refusal = assign_hardware(checker_, task, GpuUse::kExclusive, cores_, devices_, given);
        !refusal.empty())
      return refusal;

    const auto& ids = given.cpu().reserved_cores();
    std::string text = ids.empty() ? "" : std::format("{}-{}", *ids.begin(), *ids.rbegin());
    for (const auto& device : given.devices()) {
      for (const std::string& id : device.device_ids()) text.append(" ").append(id);
    }
    return text;
  }

  model::ConstraintChecker checker_;
  const schema::Node node_ = rig_with_two_nodes();
  CoreLedger cores_{node_};
  DeviceLedger devices_{node_};
};

TEST_F(TaskHardware, CoresFollowTheFreeCard) {
  EXPECT_EQ(assign(0, 1), " a");
  EXPECT_EQ(assign(2, 1), "4-5 b");
}

TEST_F(TaskHardware, TheCardFollowsTheFreeCores) {
  EXPECT_EQ(assign(3, 0), "0-2");
  EXPECT_EQ(assign(2, 1), "4-5 b");
}

TEST_F(TaskHardware, OnlyARequirementKeepsATaskFromSpanningNodes) {
  EXPECT_EQ(assign(6, 0, "require"), "room on one NUMA node");
  EXPECT_EQ(assign(6, 0, "prefer"), "0-5");
  EXPECT_EQ(assign(3, 0, "require"), "cores");
}

TEST_F(TaskHardware, OnlyListedDevicesMustBeNear) {
  EXPECT_EQ(assign(2, 2, "require", "nvidia/gpu"), "room on one NUMA node");
  EXPECT_EQ(assign(2, 2, "require"), "0-1 a b");
}

}  // namespace
}  // namespace steppe::scheduler
