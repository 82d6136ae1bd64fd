#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "agent/scheduler/alloc_set.h"
#include "agent/scheduler/update_turn.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {

class EvalRun;

// Paces the devices of a fleet (agent/fleets/fleet.h) on their way to their targets. For a job that is judged as a whole,
// every node's version is the newest. `run` outlives this, and has loaded its allocations.
//
//   the device                            in this plan
//   changes nothing but in place          takes its target
//   has no turn, or is below the floor    keeps its version, also for an allocation that it has lost
//   has a turn                            the same, while it downloads and takes the locks of all groups that change
//   is ready, or has begun                takes its target, but for the groups that wait for another
//   has failed, or began a stopped one    goes back with all groups, and needs no turn
class DeviceTurns {
 public:
  // What the deployment allows of the newest version.
  struct Allowance {
    bool is_paused = false;
    std::map<std::string, int64_t> canaries = {};  // how many each group lacks; empty: nothing awaits a promotion
  };
  struct Refusal {
    uint32_t ordinal;
    std::string group;
    schema::AllocMetric why;
  };

  DeviceTurns(EvalRun& run, const AllocSet& allocs);

  // Whether this paces the job, and not each group's own limit.
  bool paces() const { return paces_; }
  // Returns on how many online devices the newest version replaces the group.
  int64_t replacements(const std::string& group) const;
  // Call it once, before any of the following.
  void give_turns(const Allowance& allowance);

  // Returns the versions that some node is to run in this plan. The newest is always there, and comes last.
  std::vector<const schema::Job*> versions() const;
  const schema::Job& target_of(uint32_t ordinal) const;
  const schema::Job& target_of(const JobAlloc& item) const;
  // Whether the allocation keeps its version and its order for now.
  bool holds(const JobAlloc& item) const { return held_.contains(item.alloc); }
  // Whether its device has prepared its replacement.
  bool is_due(const JobAlloc& item) const { return due_.contains(item.alloc); }
  // Adds the order that a held allocation needs to the plan, and returns whether there is one.
  bool give_order(const JobAlloc& item);
  // The online devices that are to get the newest version in a later plan.
  const std::set<uint32_t>& queued() const { return queued_; }
  // The devices that have no room for their targets.
  const std::vector<Refusal>& refusals() const { return refusals_; }

  // Whether the allocation is of a version that its device leaves without waiting for a turn.
  bool goes_back(const JobAlloc& item) const;
  bool is_unjudged(const JobAlloc& item) const;
  bool is_on_broken_device(const JobAlloc& item) const;

 private:
  // What one device has yet to do for its target.
  struct Change {
    uint32_t ordinal = 0;
    const schema::Job *target = nullptr, *running = nullptr;
    AllocSet all = {}, replaced = {}, removed = {};
    std::set<std::string> groups = {};  // that get new allocations
    std::set<std::string> unsettled = {};  // those, and the ones whose new allocations are not healthy
    std::set<std::string> held_back = {};
    std::optional<int64_t> max_parallel = {};
    bool has_begun = false, is_mixed = false;
    UpdateTurn readiness = UpdateTurn::kAtOnce;
  };

  std::optional<uint32_t> ordinal_of(const JobAlloc& item) const;
  bool is_dry_run() const;
  bool differs(const schema::Job& from, const schema::Job& to, const std::string& group);
  bool suits(const Change& change, const schema::TaskGroup& group);
  bool sends_back(uint32_t ordinal, const AllocSet& own);
  void sort_live(const JobAlloc& item, Change& change);
  void survey(uint32_t ordinal, AllocSet own);
  void order_groups(std::vector<Change>& changes);
  UpdateTurn readiness_of(const Change& change);
  bool has_room(const Change& change);
  void keep_waiting(const Change& change);
  void go_on(const Change& change);
  void pace(std::vector<Change>& changes, Allowance allowance);

  EvalRun& run_;
  bool paces_ = false;
  std::map<uint32_t, const schema::Job*> other_targets_;  // by ordinal; absent: the newest version
  std::map<uint64_t, std::vector<Change>> changes_;  // by their targets
  std::map<uint64_t, std::set<std::string>> unsettled_;  // the groups of each version, over all online devices
  std::map<std::tuple<uint64_t, uint64_t, std::string>, bool> differences_;
  std::deque<schema::TaskGroup> sums_;  // The run's tables point to them.
  std::set<uint32_t> queued_;
  std::vector<Refusal> refusals_;
  // These are looked up only.
  std::set<const schema::Allocation*> held_, due_, going_back_;
  std::map<const schema::Allocation*, uint64_t> orders_;
};

}  // namespace steppe::scheduler
