#pragma once

#include <map>
#include <set>
#include <vector>

#include "agent/ingress/route_table.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/snapshot.h"
#include "agent/state/tables/row_keys.h"

namespace steppe::ingress {

// Whether the node can be an end of a relay.
bool relays(const state::NodeView& node);

// Keeps the input of make_route_table() up to date, one job at a time. Pure.
class AskingJobs {
 public:
  // Call it for each job that has changed, or whose instances may have.
  void update(const state::Snapshot& snapshot, const catalog::Catalog& catalog, const state::JobName& name);
  // Call it after the updates. Any job may have instances under a routed name, so it looks each such name up.
  void count_instances(const catalog::Catalog& catalog);

  std::vector<AskingJob> jobs(const catalog::Catalog& catalog) const;
  bool has_device_patterns() const;
  const InstanceCounts& counts() const { return counts_; }
  // Rises when one of those two may have changed.
  uint64_t version() const { return version_; }

 private:
  std::map<state::JobName, std::pair<uint64_t, Declared>> declared_;  // of all jobs, with their modify indexes
  std::map<state::JobName, AskingJob> jobs_;  // those with route tags
  std::set<std::string> routed_names_;  // of their services, in lower case
  InstanceCounts counts_;
  uint64_t version_ = 1;
  uint64_t counted_version_ = 0, counted_index_ = 0;
};

}  // namespace steppe::ingress
