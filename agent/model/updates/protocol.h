#pragma once

#include <cstdint>
#include <optional>

#include "agent/schema/alloc.pb.h"

// An allocation works until its node is ready for another version of its job (decision 0290).
//
//   scheduler                                node
//   UpdateOrder{version, turn}        -->    downloads the version, and takes the update lock
//                                     <--    UpdateReport{version, turn, READY}
//   StopCause, and the successor      -->    stops the allocation, and starts the successor
//
// The node gives the lock back if no stop follows soon, and reports DOWNLOADED. An order with a higher turn has it take
// the lock again. A stop may still cross that report, and some stops have no order before them. So the node itself holds
// back each stop for which stop_waits() is true, until it has the successor's files and the lock.
namespace steppe::model {

// Asks for `version` with a new turn.
void order_update(schema::Allocation& alloc, uint64_t version);
void withdraw_order(schema::Allocation& alloc);
// `running` is the allocation's own version. An order for that has been carried out.
std::optional<uint64_t> ordered_version(const schema::Allocation& alloc, uint64_t running);

// Also adds its task event (report_event.h).
void add_update_report(const schema::UpdateReport& report, schema::Allocation& status);
std::optional<schema::UpdateReport> update_report(const schema::Allocation& alloc);

// Whether the servers want the allocation to end because of a new version or setting, and for nothing more urgent.
bool stop_waits(const schema::Allocation& alloc);

// Whether the node reports the allocation's health by its `update` block.
bool expects_verdict(const schema::Allocation& alloc);

}  // namespace steppe::model
