#pragma once

#include <set>

#include "agent/monitoring/conditions/findings.h"
#include "agent/server/core/changes.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

// Follows the pushed content whose files no server has. Any thread.
class MissingContent {
 public:
  // Reads the blobs that have changed. It lists a namespace's content only if something is missing there.
  void update(const state::Snapshot& snapshot, const server::Changes& changes);
  const std::map<std::string, std::string>& causes() const { return causes_; }

 private:
  std::set<std::string> blobs_;  // keys of the missing ones
  std::map<std::string, std::string> causes_;  // by namespace
};

void add_missing_content(const std::map<std::string, std::string>& causes, Findings& out);

}  // namespace steppe::conditions
