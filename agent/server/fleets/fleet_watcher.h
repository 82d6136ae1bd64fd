#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/server/core/core.h"
#include "agent/server/core/due_keys.h"

namespace steppe::server {

// The duty "fleets". It stores what agent/fleets/judgement.h finds, keeps the versions that devices need, and has the
// scheduler act on it. It ends the fleet's deployment. A stopped version loses its stability, and may revert the job.
// Each of these steps follows from the state, so the next leader finishes what this one has begun. Loop thread only.
class FleetWatcher {
 public:
  explicit FleetWatcher(Core& core) : core_(core) {}

  void lead();

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  struct Watched {
    std::optional<uint64_t> verdicts;  // a digest of those that the scheduler was told of
    std::vector<NodeId> devices;
  };

  void note_changes(DutyPass& pass);
  void set_devices(const std::string& key, std::vector<NodeId> devices);
  Done pass(DutyPass& pass);
  Done look_at(std::string key);
  void look_again(const std::string& key, Duration wait);
  Done carry_out_stops(std::string space, std::string id);

  Core& core_;
  std::set<std::string> noted_;  // by job_key(), as the next
  std::map<std::string, Watched> fleets_;
  std::set<std::pair<NodeId, std::string>> fleets_by_device_;
  DueKeys retries_;
};

}  // namespace steppe::server
