#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/ingress/route_table.h"

// Gives each node that should run a service its own route, where the host has the node's name (decision 0587). The job's
// text and the servers' records decide, and nothing that a node reports. Pure.
namespace steppe::ingress {

// In the variable nomad/nodes/NODE/JOB or nomad/nodes/NODE.
inline constexpr const char* kLoginItem = "ingress_login";
inline constexpr size_t kMaxDeviceRoutes = 1000;

struct Device {
  std::string node_id, name;
  std::set<std::string> groups = {};  // of the job
  bool is_online = true;
  bool keeps_socket = false;  // as in DeviceRoute
  std::optional<std::string> login = {};  // the text of its item
};

// Of two devices that want one name, or the last room, the earlier gets it.
using DevicesOfJob = std::function<std::vector<Device>(const AskingJob&)>;

// Fills in the jobs' device routes, and gives them to their instances.
void add_device_routes(std::vector<AskingJob>& jobs, const DevicesOfJob& devices_of, const Rows& before);

}  // namespace steppe::ingress
