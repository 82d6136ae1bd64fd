#include "agent/scheduler/hardware/task_hardware.h"

#include <algorithm>

#include "agent/model/devices/device_asks.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::scheduler {
namespace {

struct NumaChoice {
  uint64_t node = 0;
  DeviceLedger::Pick devices;
};

bool requires_numa(const schema::Task& task) { return task.resources().numa().affinity() == "require"; }

// `anywhere` is the pick of devices that disregards NUMA. It stands unless a near one is as good, or is required.
std::optional<NumaChoice> choose_numa_node(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use,
                                           const std::vector<uint64_t>& nodes, const DeviceLedger& devices,
                                           const DeviceLedger::Pick& anywhere) {
  if (nodes.empty()) return std::nullopt;
  const auto& asks = task.resources().devices();
  const auto for_all = [&](const schema::RequestedDevice& ask) { return model::asks_for_all(task, ask); };
  if (asks.empty() || std::ranges::any_of(asks, for_all)) return NumaChoice{nodes.front(), anywhere};

  for (const uint64_t node : nodes) {
    if (devices.is_near(anywhere, node)) return NumaChoice{node, anywhere};
  }
  for (const uint64_t node : nodes) {
    DeviceLedger::Pick near = devices.only_near(node, {}).pick(checker, task, use);
    if (near.ok() && near.matched_weight >= anywhere.matched_weight) return NumaChoice{node, std::move(near)};
  }

  const auto& listed = task.resources().numa().devices();
  if (!requires_numa(task) || listed.empty()) return NumaChoice{nodes.front(), anywhere};
  for (const uint64_t node : nodes) {
    DeviceLedger::Pick near = devices.only_near(node, {listed.begin(), listed.end()}).pick(checker, task, use);
    if (near.ok()) return NumaChoice{node, std::move(near)};
  }
  return std::nullopt;
}

}  // namespace

std::string assign_hardware(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use, CoreLedger& cores,
                            DeviceLedger& devices, schema::AllocatedTaskResources& given) {
  const int64_t count = task.resources().cores();
  if (count > 0 && cores.free_cores() < count) return "cores";

  DeviceLedger::Pick pick;
  if (task.resources().devices_size() > 0) pick = devices.pick(checker, task, use);
  if (!pick.ok()) return pick.refusal;

  if (count > 0) {
    const std::vector<uint64_t> nodes = cores.numa_nodes_with_room(count, given.memory().memory_mb());
    std::optional<NumaChoice> choice = choose_numa_node(checker, task, use, nodes, devices, pick);
    if (!choice && requires_numa(task)) return std::string(kNoNumaNode);
    if (choice) pick = std::move(choice->devices);

    const std::vector<uint64_t> ids = cores.pick(count, choice ? std::optional(choice->node) : std::nullopt);
    given.mutable_cpu()->mutable_reserved_cores()->Assign(ids.begin(), ids.end());
    given.mutable_cpu()->set_cpu_shares(cores.mhz(ids));
    cores.hold(given);
  }

  devices.hold_pick(pick);
  for (const auto& device : pick.devices) *given.add_devices() = device;
  return {};
}

}  // namespace steppe::scheduler
