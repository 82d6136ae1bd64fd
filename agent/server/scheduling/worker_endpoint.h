#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Shows the scheduler workers of this server, and changes them until its next start.
class WorkerEndpoint {
 public:
  explicit WorkerEndpoint(Core& core);
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done workers(const schema::AgentRequest& request, const Call& call, schema::SchedulerWorkersReply& reply);
  Done config(const schema::AgentRequest& request, const Call& call, schema::SchedulerWorkersConfigReply& reply);
  Done set_config(const schema::SchedulerWorkersConfigRequest& request, const Call& call,
                  schema::SchedulerWorkersConfigReply& reply);

  Core& core_;
  std::vector<std::string> ids_;  // one a worker
  const WallTime started_;
};

}  // namespace steppe::server
