#pragma once

#include <memory>

#include "agent/client/hooks/task_hook.h"
#include "agent/client/ingress/relay_sockets.h"
#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

// What a node does while the ingress runs on it. It outlives its hooks and the dispatcher's calls. Loop thread only.
class NodeIngress {
 public:
  explicit NodeIngress(InstanceWays ways) : ways_(std::move(ways)) {}

  // Answers Ingress.Reach.
  void add_methods(endpoint::Dispatcher& dispatcher);
  // Serves the relays' sockets while Caddy runs. Null for any other task.
  std::unique_ptr<TaskHook> make_hook(const TaskHookContext& context, const TaskInput& input);

 private:
  io::Task<endpoint::Outcome<>> reach(const schema::IngressReachRequest& request, const endpoint::Call& call,
                                      schema::IngressReachReply& reply);

  const InstanceWays ways_;
  Visits visits_;  // since the leader has last asked
};

}  // namespace steppe::client
