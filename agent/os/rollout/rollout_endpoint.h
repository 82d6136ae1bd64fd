#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/os/rollout/conductor.h"

namespace steppe::rollout {

// The Rollout.* methods: what machines say and are told, and what operators ask.
class RolloutEndpoint {
 public:
  RolloutEndpoint(server::Core& core, Conductor& conductor) : core_(core), conductor_(conductor) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  Done report(const schema::MachineReportRequest& request, const Call& call, schema::GenericReply& reply);
  Done lease(const schema::LeaseRequest& request, const Call& call, schema::LeaseReply& reply);
  Done machines(const schema::EmptyRequest& request, const Call& call, schema::MachineListReply& reply);
  Done plan(const schema::RolloutStartRequest& request, const Call& call, schema::RolloutPlanReply& reply);
  Done start(const schema::RolloutStartRequest& request, const Call& call, schema::RolloutReply& reply);
  Done catch_up(const schema::RolloutCatchUpRequest& request, const Call& call, schema::RolloutReply& reply);
  Done change(const schema::RolloutChangeRequest& request, const Call& call, schema::RolloutReply& reply);
  Done get(const schema::RolloutRequest& request, const Call& call, schema::RolloutReply& reply);
  Done list(const schema::EmptyRequest& request, const Call& call, schema::RolloutListReply& reply);

  server::Core& core_;
  Conductor& conductor_;
};

}  // namespace steppe::rollout
