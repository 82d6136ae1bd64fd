#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/rollout.pb.h"
#include "init/base/clock.h"

// Which node goes when, and what becomes of it. Pure: it looks at the cluster through a Fleet and says what is to be done.
//
//   phase       the machine's order   goes on when                                       its deadline leads to
//   pending                           window, wave, canaries, racks and quorum allow     skipped, if it is offline
//   leased      fetch                 the file is on the machine                         skipped
//   draining    stage, once empty     the next start takes the image                     skipped, or lost once empty
//   staged                            quorum and services spare it; it does not lead     the rollout pauses
//   rebooting   reboot                it reports another start: on the image -> trial    lost
//                                     on the one before -> reverted
//   trial                             the machine has found the image good               lost
//   soaking                           its gates have held for `soak` -> done             it goes back
//
// With `power_cycle`, a machine that is silent at the deadline of rebooting or trial has its power cycled instead, and
// the deadline begins anew. That happens once a rollout, so this act is done after its row is stored.
//
// A node that goes back takes the same way with the order "revert", from leased to reverted. A lost node stays ineligible
// and counts as unavailable until it is heard again, or an operator resumes without it.
//
// Edge nodes may be absent in any phase: edge_turn.cc has their rules. settings_turn.cc has those for profiles and for
// diskless machines, and evidence.cc those for machines before and after their turn.
//
// Whoever drives it does a step's acts first and stores its rows afterwards. Acts follow from phases that are stored
// already and may be repeated, so a leader may die between any two of them. Deadlines count from when this object first
// saw a phase, by the monotonic clock: after a change of leader they take longer, never less.
namespace steppe::rollout {

enum class Phase : uint8_t {
  kPending,
  kLeased,
  kDraining,
  kStaged,
  kRebooting,
  kTrial,
  kSoaking,
  kDone,
  kReverted,
  kLost,
  kSkipped,
};
inline constexpr std::array<std::string_view, 11> kPhaseNames = {
    "pending", "leased", "draining", "staged", "rebooting", "trial", "soaking", "done", "reverted", "lost", "skipped"};
inline std::string_view phase_name(Phase phase) { return kPhaseNames[static_cast<size_t>(phase)]; }
inline bool has_turn(Phase phase) { return phase >= Phase::kLeased && phase <= Phase::kSoaking; }
inline bool is_open(const schema::Rollout& rollout) {
  return rollout.status() == "running" || rollout.status() == "paused";
}

struct Member {
  schema::RolloutNode row;
  Phase phase = Phase::kPending;
  MonoTime since;
  std::optional<MonoTime> fine_since;  // its gates
  size_t hardware = 0;  // of Rollout.hardware
  size_t rack = 0;  // 0: in none
  bool edge = false;  // as last seen; also a machine whose download waits for another uplink
  Duration notice{};
  std::optional<MonoTime> absent_since = {};
  MonoTime soaks_since = {};  // It took work again then.
  uint64_t download_stamp = 0;  // Gates::download_stamp, as last seen
  MonoTime download_advanced_at = {};
};

// What the leader sees of one node.
struct Sight {
  bool exists = false;
  bool ready = false;  // its heartbeats come
  bool held = false;  // by this rollout
  bool draining = false;
  bool empty = false;  // ineligible, and nothing runs there but what stays through the reboot
  enum class Seat : uint8_t { kNone, kFollower, kLeader } seat = Seat::kNone;
  bool spared = true;  // the servers keep their quorum without it, or are too few ever to
  bool has_successor = false;  // of a leader
  const schema::MachineReport* report = nullptr;  // valid until the next look; null: it never sent one
  bool edge = false;
  Duration notice{};  // An edge node may look ready for this long after it has gone.
  std::string successor = {};  // is the node that a diskless machine has become since
};

// Whether a node on the new image does its work.
struct Gates {
  enum class Kind : uint8_t {
    kHold,
    kWaitForNode,  // for something on the node itself
    kWaitForCheck,  // its check job has to be started
    kWaitForJobs,  // for what left it, elsewhere
    kFailed,
  } kind = Kind::kHold;
  std::string why;
  uint64_t download_stamp = 0;  // changes while a download of one of the node's jobs advances; 0: there is none
};

// The ids of other nodes whose instances are not to be counted on, although the servers may still take them for healthy.
struct Absent {
  std::set<std::string> restarting;  // until their trials have ended
  std::set<std::string> draining;  // from this step on
};

class Fleet {
 public:
  virtual ~Fleet() = default;
  virtual Sight look(const Member& member) = 0;
  virtual Gates gates(const Member& member) = 0;
  // Notes in the row what the gates will ask for: before the drain, and when the node takes work again.
  virtual void before_drain(schema::RolloutNode& row) = 0;
  virtual void before_soak(schema::RolloutNode& row) = 0;
  virtual std::string drain_waits_for(const Member& member) = 0;
  // Why a drain of the node could end only at its deadline; empty: it can end.
  virtual std::string why_drain_cannot_end(const Member&) { return {}; }
  // Which service cannot spare the node's instances, for its drain or, once it is staged, its reboot; empty: none.
  virtual std::string limit_waits_for(const Member&, const Absent&) { return {}; }
};

struct Act {
  enum class Kind : uint8_t { kDrain, kRelease, kFault, kCheck, kEndCheck, kHandOver, kPowerCycle } kind;
  size_t member;
};

struct Step {
  std::vector<Act> acts;
  std::set<size_t> members;  // whose rows changed
  bool rollout = false;  // its row changed
  bool idle() const { return acts.empty() && members.empty() && !rollout; }
};

class Rules {
 public:
  struct Now {
    MonoTime mono;
    WallTime wall;
  };
  // `rollout` has a completed spec and the hardware of all `nodes`, which stand in the order of their turns.
  Rules(schema::Rollout rollout, std::vector<schema::RolloutNode> nodes, Now now);

  Step step(Fleet& fleet, Now now);

  // An operator's words. Turns that have begun go on while it is paused. An abort lets go of the nodes that have not
  // been told to stage yet; turning back takes those that are done back to the image they had.
  Step pause(Now now);
  Step resume(Now now);
  enum class Afterwards : uint8_t { kStay, kTurnBack };
  Step abort(Afterwards afterwards, Now now);
  // Aborts one whose profiles have changed, unless it is ending already.
  Step supersede(Now now);
  // Loses the member at once, since its Act::kPowerCycle could not be done.
  Step power_cycle_failed(size_t at, const std::string& why, Now now);
  // Puts these members back in line, since their Act::kDrain was not done: the other turns have the room.
  Step await_room(const std::vector<size_t>& crowded, Now now);
  // Ends a rollout that only awaits edge nodes, for a newer one that has all of them. Otherwise it does nothing.
  // One of profiles gives way to any other, because its machines catch up later. So does a catch-up in which no node
  // has its turn.
  Step give_way(const std::vector<schema::RolloutNode>& newer, Now now);

  const schema::Rollout& rollout() const { return rollout_; }
  const std::vector<Member>& members() const { return members_; }
  const std::set<size_t>& pending() const { return pending_; }
  // Tells whether the member's drain is to wait if other turns have taken the room for its allocations.
  bool may_await_room(size_t at) const;

 private:
  struct Tally {
    int64_t all = 0, away = 0, done = 0, pending = 0;
    int64_t unheard = 0;  // set aside, and not written off
  };
  // Why no further node begins its turn.
  enum class Hindrance : uint8_t { kNone, kEdge, kHardware, kOffline, kUnheard, kQuorum, kTurn };

  // rules.cc
  void count(size_t at, int sign);
  void enter(size_t at, Phase phase, std::string reason = {});
  void describe(std::string_view status, std::string description);
  void halt(std::string why);
  void give_up_pending(std::string_view why);
  void turn_back();
  void blame(size_t at, const std::string& why);
  void lease_some(Fleet& fleet);
  bool wave_allows();
  Hindrance try_lease(Fleet& fleet, size_t at, std::optional<size_t>& leader);
  int64_t most_away() const;
  void name_lease(size_t at);
  void lease(size_t at, const Sight& sight);
  void be_stuck(Hindrance hindrance);
  void settle();
  Step finish();

  // turn.cc
  void advance(Fleet& fleet, size_t at);
  void leased(Fleet& fleet, size_t at, const Sight& sight);
  void draining(Fleet& fleet, size_t at, const Sight& sight);
  void staged(Fleet& fleet, size_t at, const Sight& sight);
  void restarting(Fleet& fleet, size_t at, const Sight& sight);
  void soaking(Fleet& fleet, size_t at, const Sight& sight);
  const schema::MachineReport* answer(size_t at, const Sight& sight) const;
  Absent absent() const;
  bool is_goal(size_t at, const std::string& digest) const;
  bool overdue(size_t at, int64_t nanoseconds) const;
  void order(size_t at, std::string_view what);
  void note(size_t at, std::string what);
  void let_go(size_t at, Phase phase, std::string why);
  void lose(size_t at, const std::string& why);
  void send_back(size_t at, const std::string& why);

  // evidence.cc
  std::string crash_of(size_t at, const Sight& sight) const;
  void begin_soak(Fleet& fleet, size_t at, const Sight& sight);
  void pass_gates(size_t at);
  void grow_pace();
  void watch_one(Fleet& fleet, size_t at);
  void watch_done(Fleet& fleet);
  bool awaits_proof(size_t at) const;
  void begin_new_classes(Fleet& fleet, size_t most);
  void begin_servers(Fleet& fleet, size_t most);
  void fetch_ahead(Fleet& fleet);
  void end_fetching_ahead();

  // settings_turn.cc
  bool runs_goal_image(size_t at, const schema::MachineReport& report) const;
  bool runs_goal(size_t at, const schema::MachineReport& report) const;
  bool starts_goal(size_t at, const schema::MachineReport& report) const;
  void begin_live(size_t at);
  void applying(Fleet& fleet, size_t at, const Sight& sight);
  void fell_short(size_t at, const Sight& sight);
  bool follow_successor(size_t at, const Sight& sight);

  // edge_turn.cc
  bool edge_waits(size_t at, const Sight& sight);
  bool may_fetch_late(size_t at, const Sight& sight) const;
  std::string fetch_waits_for(size_t at, const Sight& sight) const;
  void requeue(size_t at, std::string why);
  bool retry_trial(size_t at);
  void set_aside(size_t at, bool aside);
  void release_aside(const std::string& why);
  void await_edge();

  schema::Rollout rollout_;
  std::vector<Member> members_;
  std::set<size_t> pending_, done_;
  std::set<size_t> ahead_;  // pending, and told to fetch; no edge nodes
  std::set<size_t> away_;  // in their turn, or lost and not written off
  std::set<size_t> aside_;  // in their turn, but not counted as unavailable
  std::array<int64_t, kPhaseNames.size()> in_phase_{};
  std::vector<Tally> by_hardware_, by_rack_;
  int64_t taking_part_ = 0;  // all that were not skipped from the beginning
  int64_t begun_ = 0;  // that had a turn, and do not wait for another
  std::map<size_t, MonoTime> silent_since_;  // of those that are done, and not yet blamed for it
  MonoTime watch_at_;
  size_t watched_ = 0;  // the last of `done_` that was looked at
  std::optional<int64_t> room_for_;  // so many turns, since a drain last found no room
  std::optional<MonoTime> wave_ended_, stuck_since_;
  Now now_;
  Step step_;
};

// Of the image that this node gets.
inline const std::string& digest_for(const schema::Rollout& rollout, const schema::RolloutNode& node) {
  return node.digest().empty() ? rollout.digest() : node.digest();
}
inline const std::string& version_for(const schema::Rollout& rollout, const schema::RolloutNode& node) {
  return node.version().empty() ? rollout.version() : node.version();
}
inline bool keeps_slots(const schema::RolloutNode& node) { return node.keeps_image() || !node.boot_ids().empty(); }

}  // namespace steppe::rollout
