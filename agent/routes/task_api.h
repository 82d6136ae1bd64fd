#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/client/link/endpoint_link.h"
#include "agent/http/api.h"
#include "init/io/stream.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::agent {

// The HTTP API on a socket in a task's secrets/, for tasks that reach no agent otherwise. Every request needs a token:
// without ACLs, a workload identity that still counts. Loop thread of the client; outlives what open() gives.
class TaskApi {
 public:
  TaskApi(endpoint::Caller& caller, client::EndpointLink& link, io::Loop& loop, log::Logger logger, std::string region);

  // WorkloadLink::open_task_api.
  Result<io::Task<void>> open(const kernel::Beneath& secrets, std::stop_token stop);

  std::function<Secret()> node_secret;
  bool acls = false;  // they judge every token, so the socket need only ask for one

 private:
  io::Task<void> serve(std::unique_ptr<io::Listener> listener, std::stop_token stop);
  io::Task<void> handle(http::Request& request, http::ResponseWriter& writer);

  client::EndpointLink& link_;
  io::Loop& loop_;
  log::Logger logger_;
  std::unique_ptr<io::Network> network_;
  http::Api api_;
};

}  // namespace steppe::agent
