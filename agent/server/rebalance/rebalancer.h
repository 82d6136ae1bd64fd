#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/server/core/core.h"

namespace steppe::rebalance {

// The methods of rebalancing, and the leader's duty to carry it out (move_rules.h). Loop thread only.
class Rebalancer {
 public:
  explicit Rebalancer(server::Core& core) : core_(core) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done get(const schema::EmptyRequest& request, const endpoint::Call& call, schema::RebalanceReply& reply);
  Done plan(const schema::RebalanceRequest& request, const endpoint::Call& call, schema::RebalanceReply& reply);
  Done start(const schema::RebalanceRequest& request, const endpoint::Call& call, schema::RebalanceReply& reply);
  Done stop(const schema::RebalanceRequest& request, const endpoint::Call& call, schema::RebalanceReply& reply);

  Done add_moves(schema::Rebalance& rebalance, io::Deadline deadline);
  // Fails if the row has changed since the snapshot.
  Done store(const state::Snapshot& snapshot, const schema::Rebalance& rebalance);
  bool awaits_nodes(const state::Snapshot& snapshot, const schema::Rebalance& rebalance) const;
  Done step(server::DutyPass& pass);

  server::Core& core_;
  io::Permits changing_{core_.loop, 1};
  std::string followed_id_;
  MonoTime progress_at_;  // of that rebalance, in this term
};

}  // namespace steppe::rebalance
