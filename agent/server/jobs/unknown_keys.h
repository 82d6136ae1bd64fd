#pragma once

#include <string>
#include <vector>

#include "agent/state/snapshot.h"

namespace steppe::server {

// One error for each key of `meta` that looks like a setting and is none, unless the stored job has that key, or
// the version that a revert brings back. Pure.
std::vector<std::string> unknown_key_errors(const state::Snapshot& snapshot, const schema::Job& job);

}  // namespace steppe::server
