#pragma once

#include "agent/state/snapshot.h"
#include "agent/telemetry/report.h"

namespace steppe::server {

// What would be lost of each data set now. Only the leader reports it.
void report_data_sets(const state::Snapshot& state, WallTime now, const telemetry::LabelPairs& labels,
                      telemetry::Report& out);

}  // namespace steppe::server
