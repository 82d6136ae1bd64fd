#pragma once

#include <memory>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Namespaces, quotas, variables and workload identities of one server: their methods, and what the leader does for
// them. docs/jobs.md is their manual.
class Tenancy {
 public:
  explicit Tenancy(Core& core);
  ~Tenancy();

  void add_methods(endpoint::Dispatcher& dispatcher);
  void reach_nodes_by(endpoint::Caller& nodes);
// Call it once Leader::start() is done.
  void lead();
  // The effects of an applied entry: locks that were taken, room in quotas.
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  struct Parts;
  Core& core_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace steppe::server
