#include "agent/monitoring/conditions/link_conditions.h"

#include <format>

#include "agent/model/node_class.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

// A ping and its answer take 17 bytes of HTTP/2, 22 of TLS and 52 of TCP and IP each. An acknowledgement follows.
constexpr double kBytesPerIdlePing = 2 * (17 + 22 + 52) + 52;
constexpr double kIdlePingBudgetMb = 0.6;  // a day; heartbeats take the rest of the megabyte

}  // namespace

void examine_idle_pings(const schema::Node& node, Findings& out) {
  const auto attribute = node.attributes().find(model::kIdlePingAttribute);
  if (attribute == node.attributes().end()) return;

  const Duration interval = parse_duration(attribute->second).value_or(Duration::zero());
  if (interval <= Duration::zero()) return;

  const double daily_mb = static_cast<double>(std::chrono::hours(24) / interval) * kBytesPerIdlePing / 1e6;
  if (daily_mb <= kIdlePingBudgetMb) return;

  out.add(kLinkCostly, "",
          {std::format("a proxy, load balancer or NAT ends the node's idle connection, so the node pings every {}, "
                       "which costs about {:.1f} MB a day",
                       format_duration(interval), daily_mb),
           "raise that idle timeout above the node's `edge_ping_interval`, then restart the node's agent"});
}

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
