#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "agent/state/snapshot.h"
#include "agent/state/tables/row_keys.h"

namespace steppe::catalog {
class Catalog;
}
namespace steppe::schema {
class Job;
}

// Finds the names by which a task may reach another namespace's service in place of its own. Pure.
namespace steppe::server {

struct NameClash {
  std::string name;
  std::set<std::string> namespaces;
  // A job of one of those whose tasks use the host's network, where no asker can be told from another.
  std::string unknown_asker;

  std::string cause() const;
  std::string full_name() const { return name + ".service.NAMESPACE.ns.consul"; }
};

// The jobs that are not dead and have a task on the host's network.
class HostNetworkJobs {
 public:
  // Reads a job that has changed. Returns whether that may change what in_any() finds.
  bool update(const state::Snapshot& snapshot, const state::JobName& name);
  // Returns the id of the first one in these namespaces, or "".
  std::string in_any(const std::set<std::string>& spaces) const;

 private:
  std::set<state::JobName> jobs_;
};

// Reads only the names that several namespaces offer.
std::vector<NameClash> name_clashes(const catalog::Catalog& catalog, const HostNetworkJobs& on_host);

// Warns of the clashes that the job would be part of, and of its services whose address only their own node reaches.
// `catalog` is called only for a job with services.
std::vector<std::string> name_warnings(const state::Snapshot& snapshot,
                                       const std::function<const catalog::Catalog&()>& catalog, const schema::Job& job);

}  // namespace steppe::server
