#pragma once

#include <cstdint>
#include <optional>

#include "agent/schema/alloc.pb.h"
#include "init/base/clock.h"

// The update protocol of agents that lack its messages, and of clusters before version 5. The order is an entry in the
// allocation's AllocStates, the report is a task event, and a stop is known by its description. It has no turns, and
// cannot ask for an earlier version.
namespace steppe::model::former {

inline constexpr const char* kProtocolSpoken = "true";

void add_order(schema::Allocation& alloc, uint64_t version, WallTime now);
void withdraw_order(schema::Allocation& alloc);
std::optional<uint64_t> ordered_version(const schema::Allocation& alloc);

void add_report_event(const schema::UpdateReport& report, schema::Allocation& status);
std::optional<schema::UpdateReport> report_in_events(const schema::Allocation& alloc);

bool is_stopped_for_update(const schema::Allocation& alloc);

}  // namespace steppe::model::former
