#pragma once

#include <optional>

#include "agent/schema/alloc.pb.h"

// A node's UpdateReport as a task event. People read it there, and a list of allocations has the events but no reports.
namespace steppe::model {

void add_report_event(const schema::UpdateReport& report, schema::Allocation& status);
// The result has no turn.
std::optional<schema::UpdateReport> report_in_events(const schema::Allocation& alloc);

}  // namespace steppe::model
