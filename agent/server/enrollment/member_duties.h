#pragma once

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/membership/replica.h"

namespace steppe::server {

// Serves the operators' changes of members, and enforces them: each server drops the connections of members that are out,
// and the leader runs sweep_members(). All that is handed in outlives it.
class MemberDuties {
 public:
  MemberDuties(Replica& replica, connections::Pool& pool, endpoint::Dispatcher& dispatcher);

  void start();
  void request_stop() { scope_.request_stop(); }
  io::Task<void> join() { return scope_.join(); }

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done update(const schema::MemberUpdateRequest& request, const endpoint::Call& call, schema::GenericReply& reply);
  Done remove(const schema::ClusterChangeRequest& request, const endpoint::Call& call, schema::GenericReply& reply);
  io::Task<void> guard_connections(std::stop_token stop);
  Done sweep(DutyPass& pass);

  Replica& replica_;
  Core& core_;
  connections::Pool& pool_;
  io::Scope scope_;
  Duration sweep_interval_ = std::chrono::seconds(1);
};

}  // namespace steppe::server
