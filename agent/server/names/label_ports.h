#pragma once

#include <set>

#include "agent/schema/ports.pb.h"
#include "agent/state/store.h"
#include "agent/state/tables/row_keys.h"

namespace steppe::server {

// Decides which ports of Compose labels are closed: those for which the ingress serves a route. Another proxy may serve
// the others (decision 0506). Pure.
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
