#pragma once

#include <set>

#include "agent/schema/ports.pb.h"
#include "agent/state/store.h"
#include "agent/state/tables/row_keys.h"

namespace steppe::server {

// Decides whether the ports of routes are closed, and which stay open because the ingress refuses their routes. Another
// proxy may serve those (decision 0506). Pure.
class LabelPorts {
 public:
  // Returns whether write() may now give another result.
  bool applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) const;
  // Sets `closes_label_ports` and `unserved_label_ports`.
  void write(const state::Snapshot& snapshot, schema::PortRules& rules);

 private:
  std::set<state::JobName> unserved_jobs_;  // whose allocations the last write() has read
};

}  // namespace steppe::server
