#pragma once

#include <memory>
#include <vector>

#include "agent/logs/forward/agent_feed.h"

namespace steppe::logs {

// The forwarding that an agent does in any role: its own log, the kernel's, and a server's records of changes.
class HostFeeds {
 public:
  explicit HostFeeds(const std::vector<Receiver>& receivers);

  // The agent's log has to be written to each of them.
  std::vector<std::shared_ptr<log::Sink>> sinks() const;
  // Any thread.
  void add_change(const Line& line, AgentFeed::Worth worth) const;
  bool forwards_changes() const { return !of_changes_.empty(); }
  Counters& counters() { return counters_; }

  io::Task<void> run(ForwardContext& context, std::stop_token stop);

 private:
  std::vector<std::pair<Receiver, std::shared_ptr<AgentFeed>>> of_agent_, of_changes_;
  std::vector<Receiver> of_kernel_;
  Counters counters_;
};

}  // namespace steppe::logs
