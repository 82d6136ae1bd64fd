#pragma once

#include "agent/ingress/loaded_routes.h"
#include "agent/server/core/core.h"
#include "agent/server/ingress/ingress_log.h"

namespace steppe::ingress {

// Finds out which file Caddy has loaded. Each start and each reload changes the ingress's allocation, so it looks then,
// and ever more rarely afterwards. Only evidence changes its state. Loop thread only.
class LoadWatcher {
 public:
  LoadWatcher(server::Core& core, endpoint::Caller& nodes) : core_(core), nodes_(nodes) {}

  void look_if_due(const state::Snapshot& snapshot, io::Scope& tasks);
  void forget();

  const LoadState& seen() const { return seen_; }
  // Rises when seen() changes.
  uint64_t version() const { return version_; }

 private:
  io::Task<void> read_reports(LogQuestion question, std::stop_token stop);
  void note(const LoadState& seen);

  server::Core& core_;
  endpoint::Caller& nodes_;
  LoadState seen_;
  uint64_t version_ = 0, alloc_index_ = 0;
  MonoTime due_;
  Duration pause_{};
  bool is_reading_ = false;
};

}  // namespace steppe::ingress
