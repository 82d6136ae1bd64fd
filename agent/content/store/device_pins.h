#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/schema/job.pb.h"
#include "agent/state/snapshot.h"

// Which outside images edge nodes run by digest, and who can fetch them for the servers. Pure, and for any thread.
namespace steppe::content {

struct DevicePin {
  std::string space, repository, digest, architecture;
  schema::Task task;  // as pull_task_of() makes it
};

// These return the images of the versions that run there, and of each such job's latest version. One may repeat.
std::vector<DevicePin> pins_of_device(const state::Snapshot& snapshot, const state::NodeView& device);
std::vector<DevicePin> pins_of_all_devices(const state::Snapshot& snapshot);

// Returns the ids of up to three ready nodes that are no edge nodes, the `preferred` names first. A node lends its
// credentials, so it must be in a pool that the namespace may use.
std::vector<std::string> nodes_to_fetch(const state::Snapshot& snapshot, const DevicePin& pin,
                                        const std::set<std::string>& preferred);

}  // namespace steppe::content
