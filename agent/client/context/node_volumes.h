#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "drivers/api/driver.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::schema {
class Allocation;
class Node;
}  // namespace steppe::schema

namespace steppe::client {

class AllocRunner;
struct ClientContext;

// A node's dynamic host volumes, mounts and CSI plugins, as the client and its tasks see them. Loop thread.
class NodeVolumes {
 public:
  virtual ~NodeVolumes() = default;

  // What it needs of the client, which lives until `stop` and until all that was spawned has ended.
  struct Owner {
    const ClientContext& context;
    const std::map<std::string, std::unique_ptr<AllocRunner>, std::less<>>& allocs;
    std::function<void()> refresh_node;  // describe() would say something new
    std::function<void(io::Task<void>)> spawn;
    std::stop_token stop;
  };
  // Finds what an earlier agent left, and spawns the upkeep. Returns when all is mounted again, or after a few seconds.
  virtual io::Task<void> start(Owner owner) = 0;
  // From now on, an allocation that the client does not have runs no task here.
  virtual void allocs_known() = 0;
  // Brings the node's volumes, plugins and their attributes up to date.
  virtual void describe(schema::Node& node) const = 0;

  struct Request {
    std::shared_ptr<const schema::Allocation> alloc;
    int task = 0;  // its position in the group
    bool isolated = false;  // the task has a root of its own
    std::vector<std::string> bound_paths = {};  // of the host, that a container's config binds
    std::function<void(const std::string&)> tell = {};  // makes a task event
  };
  struct Prepared {
    // By the label of the `volume` block, without destinations. Volumes of the agent's `host_volume` blocks are not here.
    std::map<std::string, drivers::Mount> volumes;
    std::vector<drivers::Mount> plugin_mounts;
    std::string csi_endpoint;
  };
  // Before each start of a task. Waits, until `stop`, for a volume that is in use or missing, and tells for what.
  virtual io::Task<Result<Prepared>> prepare(Request request, std::stop_token stop) = 0;
  // Offers the task's CSI plugin until `stop`. An error: it did not become healthy within its health_timeout.
  virtual io::Task<Result<>> supervise_plugin(Request request, std::stop_token stop) = 0;
};

}  // namespace steppe::client
