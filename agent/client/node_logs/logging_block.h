#pragma once

#include <functional>
#include <optional>

#include "agent/client/hooks/task_hook.h"
#include "agent/logs/settings/settings.h"
#include "agent/schema/logs.pb.h"

// A container's `logging` block of type syslog or loki, with the options of Docker's drivers of those names.
namespace steppe::client {

struct LoggingBlock {
  schema::OutputRoute route;
  std::vector<std::string> unused_options;
};

// Nothing if `config` has no such block.
Result<std::optional<LoggingBlock>> read_logging_block(const drivers::ConfigMap& config, const std::string& alloc_id,
                                                       const std::string& task);

// kDenied if the node does not allow the route's address.
Result<logs::Receiver> receiver_for(const schema::OutputRoute& route, const logs::Settings& node);

// Calls `start` before each attempt. An error becomes a task event, and the task runs without forwarding.
using StartRoute = std::function<Result<>(const schema::OutputRoute&)>;
std::unique_ptr<TaskHook> make_logging_hook(const TaskHookContext& context, const TaskInput& input, StartRoute start);

}  // namespace steppe::client
