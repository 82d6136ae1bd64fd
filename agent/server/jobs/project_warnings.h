#pragma once

#include <string>
#include <vector>

#include "agent/state/snapshot.h"

namespace steppe::schema {
class TaskGroup;
}

namespace steppe::server {

// Whether a task of the group reads a variable.
bool needs_secrets_to_start(const schema::TaskGroup& group);

// What a job with Docker's life cycle or networking would not do in this cluster as it does on one host. Pure.
std::vector<std::string> project_warnings(const state::Snapshot& snapshot, const schema::Job& job);

}  // namespace steppe::server
