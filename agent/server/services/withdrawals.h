#pragma once

#include <map>
#include <set>

#include "agent/services/catalog/catalog.h"
#include "agent/state/snapshot.h"

// Chooses which instances of dead hosts leave the catalogue before their nodes are down. Pure.
namespace steppe::server {

// Returns the rows for `sets`, which are those of the dead hosts. An instance stays unless its service has a passing
// one on a node that is not among `doubtful_nodes`.
std::map<std::string, std::string> choose_withdrawals(const catalog::Catalog& catalog,
                                                      const std::vector<schema::ServiceSet>& sets,
                                                      const std::set<std::string>& doubtful_nodes);

// Takes the instances that the set's row names out of it.
void drop_withdrawn(const state::Snapshot& snapshot, schema::ServiceSet& set);

}  // namespace steppe::server
