#pragma once

#include <string>
#include <vector>

#include "agent/model/advice/command_line.h"
#include "agent/state/snapshot.h"

// A network exists on one node, so the service jobs of a namespace that name it belong there together (decision 0463).
// Data decides where, and then the age of the jobs. No data is moved for that. Pure. Each call reads all of the
// namespace's service jobs, unless `job` lacks Docker's networking or has several instances.
namespace steppe::scheduler {

// The node to which a job without data must go, or "" if it may choose.
std::string node_of_networks(const state::Snapshot& snapshot, const schema::Job& job);

// The ids of the jobs without data that run elsewhere than their networks' node, among `job` and those that share a
// network with it. An evaluation moves them.
std::vector<std::string> jobs_to_follow(const state::Snapshot& snapshot, const schema::Job& job);

// Another job names one of this job's networks, and is on another node.
struct NetworkSplit {
  std::string network, other_job;
  std::string node_id, node_name, other_node_name;
  bool both_have_data = false;
  std::string volume;  // one of this job's, whose move takes the job along. May be empty.

  std::string cause() const;
  CommandLine move_command(std::string_view space) const;
};
std::vector<NetworkSplit> network_splits(const state::Snapshot& snapshot, const schema::Job& job);

}  // namespace steppe::scheduler
