#pragma once

#include <array>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/server/core/servers.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/store.h"

namespace steppe::server {

// Returns the ids under which the node may have reported services.
std::vector<std::string> set_ids_of_node(const state::Snapshot& snapshot, const NodeId& node);
// Whether it is an allocation whose group says `disconnect { replace = false }`.
bool outlasts_disconnect(const state::Snapshot& snapshot, const std::string& id);

// The catalogue as a function of the state: what nodes have reported, for as long as its allocation should run and its
// node is not down. A disconnected node keeps the allocations that are not replaced. Nothing has to be deregistered. It is built at its first use and then follows each entry. Pure.
class DerivedCatalog {
 public:
  // Builds it anew if the state was replaced, or if it has never been asked for.
  const catalog::Catalog& at(const state::Snapshot& snapshot);
  // Returns the names of the services that have changed, in lower case, and "node/ID" for their nodes.
  // "" stands for any change.
  std::vector<std::string> applied(const state::Snapshot& before, const state::Snapshot& after,
                                   const state::Outcome& outcome);

  // Differs between clusters, and after a restore: indexes of two histories cannot be compared.
  const std::string& history() const { return history_; }
  // The ids of the sets that have changed after `index`; absent when that is too long ago.
  std::optional<std::set<std::string>> changed_since(uint64_t index) const;

 private:
  void derive_node(const state::Snapshot& snapshot, const NodeId& id);
  void derive_services(const state::Snapshot& snapshot, const std::string& id);
  void derive_report(const state::Snapshot& snapshot, const std::string& id);  // of services, or of a node's checks
  void read_servers(const state::Snapshot& snapshot);
  void derive_servers(uint64_t index);
  bool replace(const std::string& id, std::optional<schema::ServiceSet> set, uint64_t index);

  catalog::Catalog catalog_;
  std::set<std::string> disconnected_;  // ids of nodes
  std::vector<ServerInfo> servers_;
  // While a node's sets are derived again: they all count as changed, since answers show an instance with its node.
  std::string changed_node_;
  // The indexes of all that it is derived from. A refused entry changes none; a snapshot that is installed may.
  using Sources = std::array<uint64_t, 8>;
  static Sources sources_of(const state::Snapshot& snapshot);
  std::optional<Sources> sources_;
  uint64_t state_index_ = 0;
  std::string history_;
  std::deque<std::pair<uint64_t, std::string>> changes_;
  uint64_t known_since_ = 0;
  std::vector<std::string> touched_;
};

}  // namespace steppe::server
