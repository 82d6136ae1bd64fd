#pragma once

#include <map>
#include <string>

#include "agent/services/catalog/catalog.h"

namespace steppe::catalog {

// The services of a node's own allocations, as the node itself sees them. In its copy of the catalogue they override what
// the servers say, which may be late, restored from a snapshot, or of a time when the node was cut off. The exception is a
// deregistration: the servers had the set as it is, count the node as connected, and change it all the same. Pure.
class OwnSets {
 public:
  // A set without services is withdrawn. `copy` may be null. Returns whether it has changed.
  bool offer(schema::ServiceSet set, Catalog* copy, uint64_t index);
  void forget(const std::string& id) { sets_.erase(id); }

  // Whether a change that the servers have sent is taken. `theirs` is null for a removal.
  enum class Link : uint8_t { kConnected, kCutOff };
  bool takes(const std::string& id, const schema::ServiceSet* theirs, Link link);

  // Corrects a copy that was read from the servers as a whole.
  void lay_over(Catalog& whole);

 private:
  struct Own {
    schema::ServiceSet set;
    bool acknowledged = false;
  };
  std::map<std::string, Own> sets_;
};

}  // namespace steppe::catalog
