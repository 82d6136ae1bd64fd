#pragma once

#include <map>
#include <string>

#include "agent/client/client.h"
#include "agent/endpoint/caller.h"
#include "agent/logs/source.h"
#include "agent/schema/logs.pb.h"

namespace steppe::client {

// The task's latest exit that was a failure and not a requested stop or restart; null without one.
const TaskEvent* last_failed_exit(const TaskSnapshot& task);

// Sends the last lines of each failed task to the servers. A new agent sends them again. Loop thread only.
class FailureReporter {
 public:
  FailureReporter(Client& client, endpoint::Caller& servers, Rng& rng)
      : client_(client), servers_(servers), rng_(rng), queued_(client.loop()) {}

  void look_at(const AllocRunner& alloc);
  void forget(const std::string& alloc_id) { seen_.erase(alloc_id); }
  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<endpoint::Outcome<>> report(schema::TaskFailure failure, std::stop_token stop);

  Client& client_;
  endpoint::Caller& servers_;
  Rng& rng_;

  std::map<std::string, std::map<std::string, WallTime>> seen_;  // the last failure, by allocation and task
  std::map<std::string, schema::TaskFailure> waiting_;  // by "ALLOC/TASK"
  io::Event queued_;  // pulsed
};

}  // namespace steppe::client
