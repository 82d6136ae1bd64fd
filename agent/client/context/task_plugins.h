#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "drivers/api/driver.h"
#include "init/io/wait.h"

namespace steppe::schema {
class Allocation;
}

namespace steppe::client {

// A node's CSI plugins, as the tasks that run them see it. Loop thread only.
class TaskPlugins {
 public:
  struct Request {
    std::shared_ptr<const schema::Allocation> alloc;
    int task = 0;           // its position in the group
    bool isolated = false;  // the task has a root of its own
    std::function<void(const std::string&)> emit_event;
  };

  virtual ~TaskPlugins() = default;

  // Where the plugin is to listen, as its task sees it: "unix://PATH".
  virtual std::string endpoint(const Request& request) const = 0;
  // Before each start: makes the plugin's directories, and returns those that an isolated task has to mount.
  virtual Result<std::vector<drivers::Mount>> prepare(const Request& request) = 0;
  // Offers the plugin until `stop`. An error: it did not become healthy within its health_timeout.
  virtual io::Task<Result<>> supervise(Request request, std::stop_token stop) = 0;
};

}  // namespace steppe::client
