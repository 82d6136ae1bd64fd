#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "agent/client/context/task_env.h"
#include "drivers/api/driver.h"
#include "init/io/task.h"

namespace steppe::client {

// A node's network namespaces, as its allocations use them. They outlive the agent. Loop thread only.
class NodeNetworks {
 public:
  // Empty on the host's network.
  struct Addresses {
    std::string interface, ipv4, ipv6;
    bool node_local = false;  // other nodes cannot reach `ipv4`
    const std::string& first() const { return ipv4.empty() ? ipv6 : ipv4; }
  };
  // One attempt of one task. It outlives each call.
  struct Request {
    std::shared_ptr<const schema::Allocation> alloc;
    std::string task, task_dir;
    const TaskEnv& env;
    std::function<void(std::string)> emit_event;
  };
  struct Joined {
    std::string network_id;                       // empty: the host's network
    std::optional<drivers::Container> container;  // with its host name, hosts and resolv.conf
    bool own_resolv_conf = false;                 // for a task that is no container: kResolvConfPath is written
  };
  static constexpr const char* kResolvConfPath = "private/resolv.conf";  // in the task's directory

  virtual ~NodeNetworks() = default;

  // Makes the group's namespace, if its job asks for one. May be repeated.
  virtual io::Task<Result<>> attach_group(const schema::Allocation& alloc) = 0;
  virtual bool has_group_network(const schema::Allocation& alloc) const = 0;  // also when that is the host's
  // Of a task's own namespace; for a task without one, and with "", of its group's.
  virtual Addresses addresses(const std::string& alloc_id, const std::string& task) const = 0;

  virtual io::Task<Result<Joined>> join_container(const Request& request, drivers::Container container) = 0;
  virtual io::Task<Result<Joined>> join_process(const Request& request, drivers::Capabilities driver) = 0;
  virtual Result<kernel::Fd> network_namespace(const std::string& id) const = 0;

  // Removes the namespaces of the group and of its tasks, once none of them runs.
  virtual io::Task<void> release_networks(std::string alloc_id) = 0;
};

}  // namespace steppe::client
