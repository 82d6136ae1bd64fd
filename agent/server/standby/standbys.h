#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/standby/copy_adoption.h"
#include "agent/server/standby/copy_planner.h"

namespace steppe::server {

// Standby copies in one server (agent/volumes/standby.h): their methods, and the leader's planners. Loop thread.
class Standbys {
 public:
  explicit Standbys(Core& core) : core_(core), context_(core) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  // By what the leader calls nodes. It outlives this.
  void reach_nodes_by(endpoint::Caller& nodes) { context_.nodes = &nodes; }

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done list(const schema::StandbyListRequest& request, const Call& call, schema::StandbyReply& reply);
  Done refresh(const schema::StandbyChangeRequest& request, const Call& call, schema::StandbyReply& reply);
  Done fail_over(const schema::StandbyChangeRequest& request, const Call& call, schema::StandbyReply& reply);
  Done renew_lease(const schema::FailoverLeaseRequest& request, const Call& call, schema::GenericReply& reply);

  Core& core_;
  VolumeContext context_;
  CopyPlanner planner_{context_};
  CopyAdoption adoption_{context_};
};

// Returns the writes that ask for a refresh of the copies that the job has. Pure.
std::vector<schema::ItemWrite> request_copies(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id);

}  // namespace steppe::server
