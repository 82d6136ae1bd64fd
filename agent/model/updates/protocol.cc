#include "agent/model/updates/protocol.h"

#include "agent/model/updates/report_event.h"

namespace steppe::model {

void order_update(schema::Allocation& alloc, uint64_t version) {
  schema::UpdateOrder& order = *alloc.mutable_update_order();
  order.set_version(version);
  order.set_turn(order.turn() + 1);
}

void withdraw_order(schema::Allocation& alloc) {
  if (alloc.has_update_order()) alloc.mutable_update_order()->clear_version();
}

std::optional<uint64_t> ordered_version(const schema::Allocation& alloc, uint64_t running) {
  const schema::UpdateOrder& order = alloc.update_order();
  return order.has_version() && order.version() != running ? std::optional(order.version()) : std::nullopt;
}

void add_update_report(const schema::UpdateReport& report, schema::Allocation& status) {
  *status.mutable_update_report() = report;
  add_report_event(report, status);
}

std::optional<schema::UpdateReport> update_report(const schema::Allocation& alloc) {
  return alloc.has_update_report() ? std::optional(alloc.update_report()) : std::nullopt;
}

bool stop_waits(const schema::Allocation& alloc) {
  if (alloc.desired_status() != "stop" || alloc.desired_transition().migrate()) return false;

  switch (alloc.stop_cause()) {
    case schema::STOP_REPLACED:
    case schema::STOP_SURPLUS:
    case schema::STOP_GROUP_REMOVED: return true;
    default: return false;
  }
}

bool expects_verdict(const schema::Allocation& alloc) {
  return !alloc.deployment_id().empty() || alloc.update_order().judged_alone();
}

}  // namespace steppe::model
