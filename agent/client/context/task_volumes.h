#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "drivers/api/driver.h"
#include "init/base/rng.h"
#include "init/io/wait.h"

namespace steppe::schema {
class Allocation;
class Task;
}  // namespace steppe::schema

namespace steppe::client {

// A node's volumes, as a task sees them. Loop thread only.
class TaskVolumes {
 public:
  struct Request {
    std::shared_ptr<const schema::Allocation> alloc;
    std::shared_ptr<const schema::Task> task;  // each of its volume_mounts names a volume of the group
    std::vector<std::string> bound_paths = {};  // of the host, that a container's config binds
    std::function<void(const std::string& volume, const std::string& reason)> report_wait;
  };
  // One for each volume that the task mounts, by the label of its `volume` block, without a destination.
  using Opened = std::map<std::string, drivers::Mount>;

  virtual ~TaskVolumes() = default;

  // Before each start of a task. Waits, until `stop`, for a volume that is in use, missing or hung, with an event.
  virtual io::Task<Result<Opened>> open(Request request, std::stop_token stop) = 0;
  // Asks the leader to put off the automatic failover of the allocation's instance. kDenied: it has begun.
  virtual io::Task<Result<>> renew_lease(std::string alloc_id, io::Deadline deadline);
};

// One volume that a task waits for.
struct VolumeWait {
  using Acquired = Result<std::optional<drivers::Mount>>;

  io::Loop& loop;
  Rng& rng;
  const TaskVolumes::Request& request;
  std::string source;

  // Calls `acquire` for as long as that is kUnavailable.
  io::Task<Acquired> until_acquired(std::function<io::Task<Acquired>()> acquire, std::stop_token stop) const;
};

}  // namespace steppe::client
