#pragma once

#include <string>
#include <vector>

#include "agent/volumes/node_data.h"

namespace steppe::server {

// A node is initializing for a moment whenever it reports a change, as it does at each step of a move.
bool node_is_up(const state::Snapshot& snapshot, std::string_view node_id);

struct MoveTarget {
  std::string node_id;
  std::string refusal = {};  // It says why the group's jobs could not run there.
  int64_t spare_memory_mb = 0;
};

// Judges the eligible nodes by the CPU and memory that the instances need. The one with most to spare is first. Pure.
std::vector<MoveTarget> move_targets(const state::Snapshot& snapshot, const volumes::VolumeGroup& group);
// Says why one of those is no home for the group: a constraint, a driver, a static port or its own data. Else empty.
std::string target_refusal(const state::Snapshot& snapshot, const volumes::VolumeGroup& group,
                           const std::string& node_id);
// The same, but a job that is stopped or scaled to 0 need not be able to run there.
std::string refusal_without_stopped_jobs(const state::Snapshot& snapshot, volumes::VolumeGroup group,
                                         const std::string& node_id);
// The same for a node that the owner has chosen. Only the instances that are to run count.
std::string why_jobs_cannot_follow(const state::Snapshot& snapshot, volumes::VolumeGroup group,
                                   const std::string& node_id);
// Tells whether a job that is not stopped has the home's instance.
bool is_to_run(const state::Snapshot& snapshot, const schema::Home& home);

}  // namespace steppe::server
