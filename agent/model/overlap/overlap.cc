#include "agent/model/overlap/overlap.h"

#include <algorithm>

#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/together.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

bool writes_data(const schema::TaskGroup& group) {
  const auto is_written = [](const GroupData& data) {
    return data.writable && (data.kind != kHostPath || !is_transient_path(data.name));
  };
  return std::ranges::any_of(group.volumes(), [](const auto& entry) { return !entry.second.read_only(); }) ||
         std::ranges::any_of(group_data(group), is_written);
}

// Whether it has files, a static port, a device or a core that a successor on its node would need.
bool holds_part_of_node(const schema::Job& job, const schema::TaskGroup& group) {
  const auto holds = [](const schema::Task& task) {
    const schema::Resources& asked = task.resources();
    return asked.cores() > 0 || !asked.devices().empty() || !asked.networks().empty();
  };
  if (std::ranges::any_of(group.tasks(), holds) || std::ranges::any_of(group_data(group), &GroupData::writable))
    return true;

  return !group.networks().empty() && !network_on_node(job, group).value_or(group.networks(0)).reserved_ports().empty();
}

}  // namespace

Overlap overlap_of(const schema::Job& job, const schema::TaskGroup& group) {
  if (job.type() != "service") return {};
  Overlap overlap{.is_placed_first = group.count() == 1 && standby_policy(job, group).overlaps};

  // Such groups need each other, so they move as one. On its node, a successor inherits the address on their network.
  if (stays_together(job)) {
    overlap.on_another_node =
        !floating_addresses_of(job).empty() && std::ranges::none_of(job.task_groups(), writes_data);
    return overlap;
  }

  const bool has_canary = group.update().canary() > 0, has_address = !floating_address_of(group).empty();
  if (group.count() != 1 || (!has_canary && !has_address) || writes_data(group)) return overlap;
  overlap.is_placed_first |= has_canary;
  overlap.on_another_node = has_address;
  overlap.on_its_node = has_address && !holds_part_of_node(job, group);
  return overlap;
}

}  // namespace steppe::model
