#pragma once

#include <functional>
#include <string>

#include "drivers/api/device_host.h"
#include "init/base/log.h"

namespace steppe::endpoint {
class Caller;
}
namespace steppe::schema {
class Node;
}

namespace steppe::client {

// Follows the variable that holds the cluster's GPU profiles, and hands them to the devices. Client's loop only.
struct ClusterProfiles {
  io::Loop& loop;
  log::Logger logger;
  endpoint::Caller& servers;
  drivers::DeviceHost& devices;
  std::string region;
  std::function<const schema::Node*()> node;  // null until it is registered
};
io::Task<void> follow_cluster_profiles(ClusterProfiles how, std::stop_token stop);

}  // namespace steppe::client
