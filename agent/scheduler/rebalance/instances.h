#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/job.pb.h"
#include "agent/state/snapshot.h"

// What a rebalance moves as a whole, and what it leaves alone. Pure.
namespace steppe::rebalance {

// One allocation, or one set of those that stay together. It is valid as long as its snapshot.
struct Instance {
  std::string name;
  std::vector<state::AllocView> allocs;  // not empty

  NodeId node_id() const { return allocs.front().node_id(); }
};

// Sorted by name. An empty `group` stands for all groups of a job that keeps them together.
std::vector<Instance> live_instances(const state::Snapshot& snapshot, const schema::Job& job, std::string_view group);

// These return why the job's instances, or this one, must not move. "" means that they may.
std::string why_job_stays(const state::Snapshot& snapshot, const schema::Job& job);
std::string why_instance_stays(const state::Snapshot& snapshot, const schema::Job& job, const Instance& instance);

// Whether it has all allocations of some group.
bool is_only_instance(const schema::Job& job, const Instance& instance);
int64_t max_parallel_moves(const schema::TaskGroup& group);

}  // namespace steppe::rebalance
