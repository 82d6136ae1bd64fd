#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "agent/server/core/core.h"

namespace steppe::server {

// The duty "fleets". It stores what agent/fleets/judgement.h finds, keeps the versions that devices need, and has the
// scheduler act on it. A stopped version loses its stability, and fails its deployment or reverts the job. Each of these
// steps follows from the state, so the next leader finishes what this one has begun. Loop thread only.
class FleetWatcher {
 public:
  explicit FleetWatcher(Core& core) : core_(core) {}

  void lead();
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  struct Watched {
    std::optional<uint64_t> verdicts;  // a digest of those that the scheduler was told of
    std::optional<WallTime> next_retry;
  };

  void note(std::string key);
  void note_all(const state::Snapshot& snapshot);
  Done pass(DutyPass& pass);
  Done look_at(std::string key);
  Done carry_out_stops(std::string space, std::string id);

  Core& core_;
  std::set<std::string> noted_;  // by job_key(), as the next
  std::map<std::string, Watched> fleets_;
};

}  // namespace steppe::server
