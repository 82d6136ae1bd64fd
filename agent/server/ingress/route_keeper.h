#pragma once

#include <array>
#include <optional>

#include "agent/endpoint/dispatcher.h"
#include "agent/ingress/failing_names.h"
#include "agent/ingress/route_table.h"
#include "agent/server/ingress/asking_jobs.h"
#include "agent/server/ingress/load_watcher.h"
#include "agent/server/ingress/name_prober.h"
#include "agent/server/ingress/node_prefixes.h"
#include "agent/server/ingress/reach_prober.h"

namespace steppe::ingress {

// Derives the routes from jobs and the catalogue, on the leader. It stores each job's as a row, and those that are served
// in the ingress job's variable. A cluster that never had that job pays three lookups a pass. Loop thread only.
class RouteKeeper {
 public:
  // All that is handed in outlives it.
  RouteKeeper(server::Core& core, endpoint::Caller& nodes, io::Network& network)
      : core_(core), nodes_(nodes), prober_(core, nodes, network), loads_(core, nodes), reach_(core, nodes) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done status(const schema::IngressStatusRequest& request, const endpoint::Call& call,
              schema::IngressStatusReply& reply);
  Done pass(server::DutyPass& pass);
  Done follow_changes(server::DutyPass& pass);
  RouteTable derive_routes(const state::Snapshot& snapshot, const Rows& before);
  void add_probes(Rows& rows, const Rows& before);

  server::Core& core_;
  endpoint::Caller& nodes_;
  NameProber prober_;
  LoadWatcher loads_;
  ReachProber reach_;
  FailingNames failing_;
  NodePrefixes prefixes_;
  std::string ingress_node_id_;  // where it has last run
  std::optional<AskingJobs> asking_;  // absent while the cluster has no ingress
  std::optional<WallTime> next_order_;  // of a certificate that waits
  std::array<uint64_t, 8> stored_for_{};  // the versions of all that the stored routes were derived from
};

// The routes in the call's namespace that the caller may read. An empty `job_id` asks for all jobs. Loop thread only.
schema::IngressStatusReply status_for(server::Core& core, const endpoint::Call& call, std::string_view job_id);

}  // namespace steppe::ingress
