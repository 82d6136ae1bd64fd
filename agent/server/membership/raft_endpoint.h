#pragma once

#include <map>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/snapshot_endpoint.h"

namespace steppe::server {

// What operators ask of the servers themselves: Operator.Raft*, Operator.Snapshot*, Operator.Autopilot*, Operator.ServerHealth, Server.JoinOthers,
// Server.ForceLeave.
class RaftEndpoint {
 public:
  explicit RaftEndpoint(Replica& replica, io::Loop& loop) : replica_(replica), loop_(loop), snapshots_(replica, loop) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done configuration(const schema::EmptyRequest& request, const Call& call, schema::RaftConfigurationReply& reply);
  Done remove_peer(const schema::RaftPeerRequest& request, const Call& call, schema::GenericReply& reply);
  Done finalize(const schema::ClusterFinalizeRequest& request, const Call& call, schema::GenericReply& reply);
  Done transfer(const schema::RaftPeerRequest& request, const Call& call, schema::RaftTransferReply& reply);
  Done health(const schema::EmptyRequest& request, const Call& call, schema::AgentReply& reply);
  Done get_autopilot(const schema::EmptyRequest& request, const Call& call, schema::AutopilotConfiguration& reply);
  Done set_autopilot(const schema::AutopilotSetRequest& request, const Call& call, schema::AutopilotSetReply& reply);
  Done join_others(const schema::ServerJoinOthersRequest& request, const Call& call,
                   schema::ServerJoinOthersReply& reply);
  Done force_leave(const schema::ServerForceLeaveRequest& request, const Call& call, schema::GenericReply& reply);

  Replica& replica_;
  io::Loop& loop_;
  SnapshotEndpoint snapshots_;
  std::map<std::string, std::pair<bool, int64_t>> stable_since_;  // healthy or not, and since when, by server id
};

}  // namespace steppe::server
