#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "init/io/scope.h"

namespace steppe::schema {
class Home;
class ItemWrite;
}  // namespace steppe::schema

namespace steppe::server {

// Homes in one server (agent/volumes/homes.h): their methods, and the leader's duties. Loop thread.
class Homes {
 public:
  explicit Homes(Core& core) : core_(core) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  void lead();
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  // node_methods.cc
  Done report(const schema::HomeReportRequest& request, const Call& call, schema::HomeReportReply& reply);
  Done claim(const schema::HomeReportRequest& request, schema::HomeReportReply& reply);
  Done watch(const schema::HomeWatchRequest& request, const Call& call, schema::HomeWatchReply& reply);
  Done predecessors(const schema::PredecessorRequest& request, const Call& call, schema::PredecessorReply& reply);

  // start_order.cc
  Done start_order(const schema::StartOrderRequest& request, const Call& call, schema::StartOrderReply& reply);

  // operator_methods.cc
  Done list_of_job(const schema::HomeListRequest& request, const Call& call, schema::HomeListReply& reply);
  Done list_of_node(const schema::HomeListRequest& request, const Call& call, schema::HomeListReply& reply);
  Done change(const schema::HomeChangeRequest& request, const Call& call, schema::HomeListReply& reply);

  // homes.cc
  Done commit(std::vector<schema::ItemWrite> writes);
  // Fails with kExists if one of the rows has changed since `read_at`.
  Done store(const state::Snapshot& read_at, const std::vector<schema::Home>& homes);
  // Has the scheduler place the allocation anew, as `alloc stop` does.
  Done send_home(AllocId id);
  // Forgets the copies of removed nodes, and notes what jobs say of their data.
  Done follow_nodes_and_jobs(DutyPass& pass);

  Core& core_;
  MonoTime claims_from_;  // after a restore, the nodes get time to report before any task starts on data
};

}  // namespace steppe::server
