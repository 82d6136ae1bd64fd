#pragma once

#include <string>
#include <vector>

#include "agent/client/hooks/task_input.h"
#include "agent/schema/homes.pb.h"

// Where on the node a task can write outside its allocation's directory, and which volumes it reads.
namespace steppe::client {

struct DataRoots {
  std::string named_volumes;  // has NAMESPACE/NAME; empty: the node runs no containers
  std::string host_paths;  // a machine keeps them below this; empty: they are the host's own
};

struct TaskData {
  schema::HomeData place;
  bool writable = true;
  bool lasting = true;  // It is worth a home on this node.
  bool of_instance = true;  // That is the home of the task's instance. Otherwise it is one without a job.
  bool has_files = true;
  bool shared = false;  // It would be lasting, but is on a network or FUSE file system.
  bool probed = false;  // probe_data() has filled in what the path holds, and where it is.
  bool digested = false;  // It asks probe_data() for the digest of the path's content.
};

// Goes by the names alone. Sockets, devices and the like below /dev, /proc and /sys are left out.
std::vector<TaskData> task_data(const TaskInput& input, const DataRoots& roots);

// (blocks, and may hang on a share) Resolves links, and finds out what each path is. Sockets and devices are dropped,
// and what is on a network or FUSE file system does not last.
std::vector<TaskData> probe_data(std::vector<TaskData> all);

// Whether one path is the other, or lies below it.
bool paths_overlap(std::string_view a, std::string_view b);

}  // namespace steppe::client
