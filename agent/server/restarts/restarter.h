#pragma once

#include <set>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/restarts/restart_rules.h"

namespace steppe::restarts {

// The methods of rolling restarts, and the leader's duty to carry them out (restart_rules.h). Loop thread only.
class Restarter {
 public:
  Restarter(server::Core& core, endpoint::Caller& nodes) : core_(core), nodes_(nodes) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done get(const schema::JobSpecificRequest& request, const endpoint::Call& call, schema::RollingRestartReply& reply);
  Done start(const schema::RollingRestartRequest& request, const endpoint::Call& call, schema::GenericReply& reply);
  Done cancel(const schema::RollingRestartRequest& request, const endpoint::Call& call, schema::GenericReply& reply);

  uint64_t row_index(const schema::RollingRestart& restart);
// Fails if the row is no longer at `index`.
  Done store(schema::RollingRestart restart, uint64_t index);
  Done ask_node(std::string alloc_id, std::stop_token stop);
  // kCancelled: the job has changed. kNotHere: the turn is no longer this server's business.
  io::Task<Result<>> restart_one(const schema::RollingRestart& restart, uint64_t index, std::stop_token stop);
  io::Task<void> take_turn(schema::RollingRestart restart, uint64_t index, std::stop_token stop);
  Done begin_turns(server::DutyPass& pass);

  server::Core& core_;
  endpoint::Caller& nodes_;
  std::set<std::string> busy_;  // keys of the restarts with a turn under way
  std::set<std::string> turns_over_;  // since the last pass
};

}  // namespace steppe::restarts
