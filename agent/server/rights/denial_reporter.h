#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::rights {

// Any server may answer a task. Each sends what it has denied to the leader, which stores it for the job's conditions.
class DenialReporter {
 public:
  // Both outlive it.
  DenialReporter(server::Core& core, endpoint::Caller& servers);

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<endpoint::Outcome<>> store(const schema::DenialReport& report, const endpoint::Call& call,
                                      schema::GenericReply& reply);
  io::Task<void> send(std::stop_token stop);
  io::Task<endpoint::Outcome<>> erase_closed(server::DutyPass& pass);

  server::Core& core_;
  endpoint::Caller& servers_;
  io::Permits writing_{core_.loop, 1};
};

}  // namespace steppe::rights
