#pragma once

#include <string>
#include <vector>

#include "agent/state/snapshot.h"

namespace steppe::cluster {

// Returns a line for each row that says where this job's data is, for the story of a seed that is stuck.
std::vector<std::string> rows_about_data(const state::Snapshot& snapshot, const std::string& job);

}  // namespace steppe::cluster
