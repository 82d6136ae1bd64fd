#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/scheduler/hardware/device_ledger.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::scheduler {
namespace {

class GpuAsks : public testing::Test {
 protected:
  // Each id is also the end of its card's PCI address.
  void add_model(const std::string& cuda, const std::vector<std::string>& ids) {
    schema::NodeDeviceResource& group = *node_.mutable_node_resources()->add_devices();
    group.set_vendor("nvidia");
    group.set_type("gpu");
    group.set_name("for " + cuda);
    (*group.mutable_attributes())["cuda_version"].set_string_value(cuda);
    for (const std::string& id : ids) {
      schema::NodeDevice& instance = *group.add_instances();
      instance.set_id(id);
      instance.set_healthy(true);
      instance.mutable_locality()->set_pci_bus_id("0000:" + id.substr(0, 1));
    }
  }

  static schema::Task asking(const std::string& named = "") {
    schema::Task task;
    schema::RequestedDevice& ask = *task.mutable_resources()->add_devices();
    ask.set_name("gpu");
    if (named.empty()) return task;

    schema::Constraint& ids = *ask.add_constraints();
    ids.set_l_target("${device.ids}");
    ids.set_operand("set_contains");
    ids.set_r_target(named);
    return task;
  }

  // Holds the cards, and returns their ids or the refusal.
  std::string take(GpuUse use, const schema::Task& task = asking()) {
    const DeviceLedger::Pick pick = ledger_.pick(checker_, task, use);
    ledger_.hold_pick(pick);
    weight_ = pick.matched_weight;

    std::string ids = pick.refusal;
    for (const auto& grant : pick.devices) {
      for (const std::string& id : grant.device_ids()) ids.append(ids.empty() ? "" : " ").append(id);
    }
    return ids;
  }

  schema::Node node_;
  DeviceLedger ledger_{node_};
  model::ConstraintChecker checker_;
  double weight_ = 0;
};

TEST_F(GpuAsks, ProjectsShareTheCardsThatNoJobHolds) {
  add_model("12.4", {"a", "b"});
  add_model("13.0", {"c"});
  EXPECT_EQ(take(GpuUse::kExclusive), "a");
  EXPECT_EQ(take(GpuUse::kShared), "b::shared");
  EXPECT_EQ(take(GpuUse::kShared), "c::shared");
  const double when_idle = weight_;
  EXPECT_EQ(take(GpuUse::kShared), "b::shared");
  EXPECT_LT(weight_, when_idle) << "a rig with an idle card is preferred";
  EXPECT_THAT(take(GpuUse::kExclusive), testing::HasSubstr("in use"));

  schema::Task all = asking();
  (*all.mutable_meta())["steppe_all_devices"] = "gpu";
  EXPECT_EQ(take(GpuUse::kShared, all), "b::shared c::shared");
}

TEST_F(GpuAsks, AllProjectsTakeOneShareOfACard) {
  add_model("12.4", {"a", "a::2"});
  const schema::Task task = asking();
  EXPECT_EQ(take(GpuUse::kShared), "a::shared");
  EXPECT_EQ(take(GpuUse::kShared), "a::shared");
  EXPECT_EQ(take(GpuUse::kExclusive), "a::2");
  EXPECT_EQ(missing_devices(checker_, {&task, &task, &task}, node_, GpuUse::kShared), "");
  EXPECT_EQ(missing_devices(checker_, {&task, &task, &task}, node_, GpuUse::kExclusive), "missing devices");
}

TEST_F(GpuAsks, AnIndexCountsByAddressAcrossModels) {
  add_model("12.4", {"a", "c"});
  add_model("13.0", {"b"});
  EXPECT_EQ(take(GpuUse::kShared, asking("1")), "b::shared");
  EXPECT_EQ(take(GpuUse::kShared, asking("2")), "c::shared");
  EXPECT_EQ(take(GpuUse::kShared, asking("c")), "c::shared");
  EXPECT_EQ(take(GpuUse::kShared, asking("3")), "devices: no devices match request");
}

TEST_F(GpuAsks, AnIdRulesOutNoClassOfNodes) {
  add_model("12.4", {"a"});
  const schema::Task task = asking("of another rig");
  EXPECT_EQ(missing_devices(checker_, {&task}, node_, GpuUse::kExclusive), "");
  EXPECT_EQ(take(GpuUse::kExclusive, task), "devices: no devices match request");
}

TEST_F(GpuAsks, TheImageChoosesTheDriver) {
  add_model("12.4", {"a"});
  schema::Task task = asking();
  task.mutable_image_pin()->add_gpu_requirements("NVIDIA_REQUIRE_CUDA=cuda>=13.0");
  EXPECT_THAT(missing_devices(checker_, {&task}, node_, GpuUse::kExclusive),
              testing::StartsWith("missing devices: the image needs CUDA 13.0"));

  add_model("13.0", {"b"});
  EXPECT_EQ(missing_devices(checker_, {&task}, node_, GpuUse::kExclusive), "");
  EXPECT_EQ(take(GpuUse::kExclusive, task), "b");
  EXPECT_THAT(take(GpuUse::kExclusive, task), testing::HasSubstr("in use"));

  (*task.mutable_env())["NVIDIA_DISABLE_REQUIRE"] = "true";
  EXPECT_EQ(take(GpuUse::kExclusive, task), "a");
}

}  // namespace
}  // namespace steppe::scheduler
