#include "agent/monitoring/conditions/receiver_conditions.h"

#include <format>

#include "agent/model/node_class.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/state/tables/tables.h"

namespace steppe::conditions {

void examine_notification_targets(const state::Snapshot& snapshot, Findings& cluster) {
  snapshot.each_item(tables::kFailingTargets, "", state::Order::kForward, [&](const state::ItemView& row) {
    cluster.add(kNotificationFailing, row.id(),
                {std::format("notifications do not reach the target \"{}\": {}", row.id(), row.value()),
                 "correct the receiver or the target, then run " + steps::test_target(row.id())});
    return true;
  });
}

void examine_log_receivers(const schema::Node& node, Findings& out) {
  const auto trouble = node.attributes().find(model::kLogTroubleAttribute);
  if (trouble == node.attributes().end()) return;

  out.add(kLogsFailing, "",
          {trouble->second, "correct the receiver, the agent's `logs` block or the task's `logging` block"});
}

}  // namespace steppe::conditions
