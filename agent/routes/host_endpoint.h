#pragma once

#include <memory>

#include "agent/endpoint/dispatcher.h"
#include "agent/telemetry/logging/log_tap.h"

namespace steppe::agent {

// Agent.Monitor, the agent's log as it is written, and Agent.Host, what it sees of the host: both for people who look for a
// fault.
class HostEndpoint {
 public:
  HostEndpoint(bool dev_mode, io::Loop& loop, std::shared_ptr<LogTap> tap)
      : dev_mode_(dev_mode), loop_(loop), tap_(std::move(tap)) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Call = endpoint::Call;
  io::Task<endpoint::Outcome<>> monitor(const schema::MonitorRequest& request, const Call& call,
                                        endpoint::Stream& stream);
  io::Task<endpoint::Outcome<>> host(const schema::AgentRequest& request, const Call& call, schema::AgentReply& reply);

  const bool dev_mode_;
  io::Loop& loop_;
  std::shared_ptr<LogTap> tap_;
};

}  // namespace steppe::agent
