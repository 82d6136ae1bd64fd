#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/nodes/heard_nodes.h"

namespace steppe::server {

// Finds silent nodes within seconds, where heartbeats of a large cluster take minutes. Each server pings the nodes that are
// connected to it, and knows whom it has heard of late. The leader has a long poll for that list on each, and gives
// Core::suspects who is on none. What it knew of a server that it lost counts until that one's nodes had time to find
// another. While any server cannot say whom it hears, nobody is suspected. Edge nodes are quiet by design, and
// never are. Loop thread only.
class FailureDetector {
 public:
  // Both outlive it.
  FailureDetector(Core& core, connections::Pool& conn_pool);
  void add_methods(endpoint::Dispatcher& dispatcher);

  // On each server of a cluster.
  io::Task<void> listen(std::stop_token stop);
  // On the leader, for its term of office.
  io::Task<void> judge(std::stop_token stop);

 private:
  struct Report {
    HeardNodes nodes;  // without times
    uint64_t version = 0;  // 0: it has not answered yet
    MonoTime lost;  // when it was last connected
    bool asked = false;
    bool cannot_say = false;
  };
  using Reports = std::map<std::string, std::shared_ptr<Report>>;  // by server

  struct Term {
    MonoTime judges_from;
    Reports reports = {};
    bool has_judged = false;
  };

  void look();
  io::Task<endpoint::Outcome<>> judge_once(Term& term, DutyPass& pass);
  // False: not all is known that judging needs.
  bool gather(Reports& reports, io::Scope& polls);
  io::Task<void> poll(connections::ConnectionPtr server, std::shared_ptr<Report> report, std::stop_token stop);
  std::vector<Suspects::Ready> ready_nodes(const state::Snapshot& snapshot, const Reports& reports);
  bool is_edge(const state::Snapshot& snapshot, const NodeId& id);
  void tell(const Suspects::News& news);
  void wake_blocked(const std::vector<NodeId>& usable);
  io::Task<endpoint::Outcome<>> answer_leader(uint64_t version, io::Deadline deadline,
                                              schema::ServerHearingReply& reply);

  Core& core_;
  connections::Pool& conn_pool_;
  const Duration after_;
  HeardNodes heard_;  // outlives a node's connection: an agent may restart unsuspected
  uint64_t version_;  // of who is in there
  io::Event changed_;
  HeardNodes edge_nodes_;  // caches is_edge() while the table of nodes has the index below
  uint64_t edge_nodes_index_ = 0;
};

}  // namespace steppe::server
