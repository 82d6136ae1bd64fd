#pragma once

#include <memory>

#include "agent/endpoint/caller.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"

namespace steppe::server {
struct Core;
}

namespace steppe::content {

// All that a server does for content, in the directory that its settings name. Loop thread only.
class Service {
 public:
  // What is handed in outlives it.
  Service(server::Core& core, endpoint::Reach& reach, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher);
  ~Service();

  void start();
  void request_stop();
  // What it has proposed ends with the server at the latest.
  io::Task<void> join();

 private:
  struct Members;
  std::unique_ptr<Members> members_;
};

}  // namespace steppe::content
