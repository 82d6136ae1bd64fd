#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "agent/model/constraint.h"

namespace steppe::schema {
class AllocatedDeviceResource;
class AllocatedResources;
class AllocatedTaskResources;
class Attribute;
class Constraint;
class Node;
class NodeDeviceResource;
class RequestedDevice;
class Task;
}

namespace steppe::scheduler {

// A literal of a device constraint: "10", "1.5", "true", "4 GiB", "1200 MHz", or text. The unit is a known suffix.
schema::Attribute parse_attribute(std::string_view text);

// Typed comparison of device attributes. Numbers are compared after conversion to one base; units of different kinds make
// every comparison false. `!=` holds when exactly one side is missing and fails when both are.
bool check_attribute(model::ConstraintChecker& checker, std::string_view operand,
                     const std::optional<schema::Attribute>& left, const std::optional<schema::Attribute>& right);

// "type", "vendor/type" or "vendor/type/name" of a request against a device group.
bool device_id_matches(std::string_view requested, const schema::NodeDeviceResource& group);

// Whether a job's tasks have their GPUs to themselves (agent/model/groups/shared_gpu.h).
enum class GpuUse : uint8_t { kExclusive, kShared };

// The feasibility check: why the node could not give the tasks their devices even if no other alloc held any, or "".
// That is the same for all nodes of a class: ids and health are looked at when a device is picked.
std::string missing_devices(model::ConstraintChecker& checker, const std::vector<const schema::Task*>& tasks,
                            const schema::Node& node, GpuUse use);

// The device instances of one node: which exist, are healthy, and are held.
class DeviceLedger {
 public:
  explicit DeviceLedger(const schema::Node& node);

  void hold(const schema::AllocatedResources& resources);

  struct Pick {
    std::vector<schema::AllocatedDeviceResource> devices;  // in the order of the requests
    double matched_weight = 0;  // of the affinities that the chosen groups match
    double total_weight = 0;    // sum of the absolute weights of all affinities
    std::string refusal;        // "no devices match request", "no devices available: all are in use", ...
    bool ok() const { return refusal.empty(); }
  };
  // Instances for every request of the task, without holding them. Where several groups match, the one with the higher affinity,
  // then the first. A request for all devices gets the healthy and free ones of every group that matches. A shared
  // request gets the cards with the fewest users, and has an affinity for those with none.
  Pick pick(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use) const;
  // Marks what was picked as held, for the next task of the same group.
  void hold_pick(const Pick& pick);
  // Adds to `given`, and holds, what the task's requests for all devices can have beyond it. False: there is nothing.
  bool add_free(model::ConstraintChecker& checker, const schema::Task& task, GpuUse use,
                schema::AllocatedTaskResources& given);

  // A device without a NUMA node is near to all of them.
  bool is_near(const Pick& pick, uint64_t numa_node) const;
  // Returns a copy in which the far devices are held: those that `names` match, or all if it is empty.
  DeviceLedger only_near(uint64_t numa_node, const std::vector<std::string>& names) const;

 private:
  using Key = std::tuple<std::string, std::string, std::string>;  // vendor, type, name
  struct Offer {
    std::string id;    // as the task would hold it
    size_t users = 0;  // of a card that the task would share
  };
  // One healthy and free instance of each device of the group that `ask` may have, the best first.
  std::vector<Offer> offers(const schema::RequestedDevice& ask, const schema::NodeDeviceResource& group,
                            GpuUse use) const;
  // Holds and returns those of all groups that match, except for the devices in `own`.
  std::vector<schema::AllocatedDeviceResource> take_all(model::ConstraintChecker& checker, const schema::Task& task,
                                                        const schema::RequestedDevice& ask, GpuUse use,
                                                        const std::set<std::string, std::less<>>& own);
  // Holds `count` devices of the best group, and adds them to `out`. Returns the refusal, or "".
  std::string take_some(model::ConstraintChecker& checker, const schema::Task& task, const schema::RequestedDevice& ask,
                        GpuUse use, Pick& out);
  size_t users_of(const std::vector<schema::AllocatedDeviceResource>& grants) const;
  void hold(const schema::AllocatedDeviceResource& device);

  const schema::Node* node_;
  std::map<Key, std::multiset<std::string>> held_;
};

}  // namespace steppe::scheduler
