#pragma once

#include <array>
#include <map>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/ingress/route_table.h"
#include "agent/server/ingress/load_watcher.h"
#include "agent/server/ingress/name_prober.h"

namespace steppe::ingress {

// Derives the routes from jobs and the catalogue, on the leader. It stores each job's as a row, and those that are served
// in the ingress job's variable. A cluster that never had that job pays one lookup a pass. Loop thread only.
class RouteKeeper {
 public:
  // All that is handed in outlives it.
  RouteKeeper(server::Core& core, endpoint::Caller& nodes, io::Network& network)
      : core_(core), prober_(core, nodes, network), loads_(core, nodes) {}

  void add_methods(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;

  Done status(const schema::IngressStatusRequest& request, const endpoint::Call& call,
              schema::IngressStatusReply& reply);
  Done pass(server::DutyPass& pass);
  std::vector<AskingJob> asking_jobs(const state::Snapshot& snapshot, InstanceCounts& counts);
  void add_probes(Rows& rows, const Rows& before);

  server::Core& core_;
  NameProber prober_;
  LoadWatcher loads_;
  std::map<std::string, std::pair<uint64_t, Declared>> declared_;  // by "NAMESPACE/JOB", with its modify index
  std::array<uint64_t, 5> stored_for_{};  // the versions of all that the stored routes were derived from
};

}  // namespace steppe::ingress
