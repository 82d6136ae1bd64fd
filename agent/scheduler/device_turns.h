#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "agent/scheduler/alloc_set.h"

namespace steppe::scheduler {

class EvalRun;

// Paces the devices of a fleet (agent/fleets/fleet.h) on their way to their targets. For a job that is judged as a whole,
// every node's target is the newest version. `run` outlives this, and has loaded its allocations.
class DeviceTurns {
 public:
  DeviceTurns(EvalRun& run, const AllocSet& allocs);

  // Returns the versions that are some node's target. The newest is always there, and comes last.
  std::vector<const schema::Job*> versions() const;
  const schema::Job& target_of(uint32_t ordinal) const;
  const schema::Job& target_of(const JobAlloc& item) const;

  // A version with other groups cannot replace allocations one for one, so each device takes it as a whole. This says
  // whether the device has yet to get its turn for that.
  bool keeps_its_groups(uint32_t ordinal) const { return keeping_groups_.contains(ordinal); }
  bool keeps_its_groups(const JobAlloc& item) const;
  bool any_waits_for_groups(const schema::Job& version) const { return waited_for_.contains(&version); }

  // Whether the allocation is of the version on which its device has failed. It is replaced without waiting for a turn.
  bool goes_back(const JobAlloc& item) const;
  bool is_unjudged(const JobAlloc& item) const;
  bool is_on_broken_device(const JobAlloc& item) const;
  // Returns how many allocations of the group try the version now. An empty name stands for all groups.
  int64_t trying(const schema::Job& version, std::string_view group) const;

 private:
  std::optional<uint32_t> ordinal_of(const JobAlloc& item) const;
  void pace_changes_of_groups();

  EvalRun& run_;
  const AllocSet& allocs_;
  std::map<uint32_t, const schema::Job*> other_targets_;  // by ordinal, where it is not the newest version
  std::set<uint32_t> keeping_groups_;
  std::set<const schema::Job*> waited_for_;  // looked up only
};

}  // namespace steppe::scheduler
