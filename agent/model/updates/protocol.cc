#include "agent/model/updates/protocol.h"

#include "agent/model/updates/former_protocol.h"

namespace steppe::model {

UpdateProtocol protocol_of_node(std::string_view attribute) {
  if (attribute.empty()) return UpdateProtocol::kNone;
  return attribute == former::kProtocolSpoken ? UpdateProtocol::kFormer : UpdateProtocol::kTyped;
}

void order_update(schema::Allocation& alloc, uint64_t version, UpdateProtocol protocol, WallTime now) {
  withdraw_order(alloc);
  if (protocol == UpdateProtocol::kFormer) return former::add_order(alloc, version, now);

  schema::UpdateOrder& order = *alloc.mutable_update_order();
  order.set_version(version);
  order.set_turn(order.turn() + 1);
}

void withdraw_order(schema::Allocation& alloc) {
  if (alloc.has_update_order()) alloc.mutable_update_order()->clear_version();
  former::withdraw_order(alloc);
}

std::optional<uint64_t> ordered_version(const schema::Allocation& alloc, uint64_t running) {
  if (alloc.update_order().has_version()) {
    const uint64_t version = alloc.update_order().version();
    return version == running ? std::nullopt : std::optional(version);
  }

  const std::optional<uint64_t> version = former::ordered_version(alloc);
  return version > running ? version : std::nullopt;
}

void add_update_report(const schema::UpdateReport& report, schema::Allocation& status) {
  *status.mutable_update_report() = report;
  former::add_report_event(report, status);
}

std::optional<schema::UpdateReport> update_report(const schema::Allocation& alloc) {
  return alloc.has_update_report() ? alloc.update_report() : former::report_in_events(alloc);
}

bool stop_waits(const schema::Allocation& alloc) {
  if (alloc.desired_status() != "stop" || alloc.desired_transition().migrate()) return false;

  switch (alloc.stop_cause()) {
    case schema::STOP_REPLACED:
    case schema::STOP_SURPLUS:
    case schema::STOP_GROUP_REMOVED: return true;
    case schema::STOP_UNKNOWN: return former::is_stopped_for_update(alloc);
    default: return false;
  }
}

bool expects_verdict(const schema::Allocation& alloc) {
  return !alloc.deployment_id().empty() || alloc.update_order().judged_alone();
}

}  // namespace steppe::model
