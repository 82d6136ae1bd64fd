#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/services/catalog/catalog.h"
#include "init/base/clock.h"

// An edge node copies only its own sets and the topics that were asked for on it. It sends the digests of the sets that
// it holds, and gets those that differ. So a server keeps nothing for it, and no absence makes it read all again. Pure.
namespace steppe::catalog {

// Returns the sets in `own_ids` whole, and of other sets only the instances that a topic names.
Catalog::Sets select_sets(const Catalog& catalog, const topic::Set& topics, const std::vector<std::string>& own_ids);

// Fills `sets` and `selected` of the reply, up to about `most_bytes`. Returns whether anything differs.
bool add_differences(Catalog::Sets selected, std::set<uint64_t> held, size_t most_bytes,
                     schema::CatalogWatchReply& reply);

// Holds the node's side of that exchange.
class HeldSets {
 public:
  void describe(schema::CatalogSelection& selection) const;
  // Notes the reply's sets, and adds those that are gone to its `removed`.
  void take(schema::CatalogWatchReply& reply);

 private:
  std::map<uint64_t, std::string> ids_;  // by digest
  bool continues_ = false;
};

// Remembers what was asked for. A listing is forgotten after an hour without use, since it brings many changes, and a
// name after 30 days. Beyond topic::kMostTopics, the one that was unused for longest goes.
class WantedTopics {
 public:
  // Returns whether the topic is new.
  bool use(const std::string& name, MonoTime now);
  void expire(MonoTime now);
  topic::Set topics() const;

 private:
  std::map<std::string, MonoTime> used_;
};

}  // namespace steppe::catalog
