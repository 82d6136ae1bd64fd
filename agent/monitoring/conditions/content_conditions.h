#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// Returns a cause for each namespace with pushed content whose files no server has. It reads all rows of content.
std::map<std::string, std::string> missing_content(const state::Snapshot& snapshot);
void add_missing_content(const std::map<std::string, std::string>& causes, Findings& out);

}  // namespace steppe::conditions
