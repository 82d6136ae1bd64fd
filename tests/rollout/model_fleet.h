#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "agent/os/rollout/rules.h"
#include "init/base/rng.h"

namespace steppe::rollout_sim {

// Planted bugs, at the seams of the rules: each tells them something wrong, or carries a step out wrongly.
enum class Bug : uint8_t {
  kNone,
  kQuorumIsNotAsked,
  kServersAreNotKnown,
  kLeaderIsNotKnown,
  kDrainIsNotAwaited,
  kOneTooMany,
  kRacksAreIgnored,
  kNoCanaries,
  kTrialCountsAsGood,
  kGatesAreNotAsked,
  kFallbackCountsAsDone,
  kLeasesAreNotStored,
  kRowsAreStoredBeforeActs,
  kNodesStayHeld,
  kLostNodesAreForgotten,
  kDrainsTwice,
  kGrowsWithoutProof,
  kLateCrashesAreHidden,
  kRoomIsIgnored,
  kCount,
};

// What the image does on a machine.
enum class Fate : uint8_t { kWorks, kFailsTrial, kHangs, kBreaksJobs, kIsRefused, kDrainSticks, kCrashesLate };

// A machine as it is in truth, whatever the servers believe.
struct Machine {
  size_t hardware = 0, rack = 0;
  bool serves = false;
  Fate fate = Fate::kWorks;

  bool up = true;
  bool rebooted = false;  // down since a rollout told it to
  bool runs_new = false, starts_new = false, on_trial = false, refuses = false, fetched = false;
  int64_t boots = 0;
  MonoTime busy_until, silent_since;
  std::optional<MonoTime> runs_new_since, crashes_at, crashed_at;
  bool crashed_at_work = false;  // A crash in the trial only costs one of its tries.

  bool held = false, faulty = false, draining = false;
  int64_t allocs = 0, capacity = 1000;
  int64_t staying = 0;  // allocations that found no room, and are not among `allocs` until its release
  int64_t evictions = 0;  // drains that took work away

  std::string lease, order, order_boot;  // as stored
  schema::MachineReport report;  // the last one that arrived
};

inline constexpr const char* kNewDigest = "new";

// Machines, drains and servers as a model, in ticks. Only machines that have something to do cost time.
class ModelFleet final : public rollout::Fleet {
 public:
  ModelFleet(Rng& rng, std::vector<Machine> machines, Bug bug);

  rollout::Sight look(const rollout::Member& member) override;
  rollout::Gates gates(const rollout::Member& member) override;
  void before_drain(schema::RolloutNode&) override {}
  void before_soak(schema::RolloutNode&) override {}
  std::string drain_waits_for(const rollout::Member&) override { return "waits for a job"; }

  // Tells whether the machine's allocations have no room now, and would have more after the other turns.
  bool is_crowded_out(size_t at) const;
  void carry_out(rollout::Act act);
  void take_order(size_t at, const schema::RolloutNode& row);
  void cut_power(size_t at, Duration for_how_long);
  void tick(MonoTime now);

  const std::vector<Machine>& machines() const { return machines_; }
  const std::vector<size_t>& servers() const { return servers_; }
  size_t servers_up() const;
  size_t leader() const { return leader_; }
  bool has_leader() const { return servers_up() > servers_.size() / 2; }
  uint64_t term() const { return term_; }

 private:
  void live(size_t at);
  void boot(Machine& machine);
  void obey(size_t at);
  int64_t room_beside(size_t at, bool with_other_turns) const;
  void drain(size_t at);
  void tell(Machine& machine, bool gave_up = false) const;
  void elect();
  Duration some(int64_t seconds) { return std::chrono::seconds(1 + rng_.below(static_cast<uint64_t>(seconds))); }

  Rng& rng_;
  std::vector<Machine> machines_;
  const Bug bug_;
  std::vector<size_t> servers_;
  std::set<size_t> awake_, doomed_;
  size_t leader_ = 0;
  uint64_t term_ = 1;
  MonoTime now_;
  schema::MachineReport twisted_;
};

}  // namespace steppe::rollout_sim
