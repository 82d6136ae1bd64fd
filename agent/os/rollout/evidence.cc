// Has the rules for machines outside their turn (pace.h, decision 0560).
//
//   a machine that is   is watched for                                which leads to
//   done                ten minutes on the image                      its class is proven, and the pace may grow
//   done                a crash, or silence if it is no edge node     a failure of its class
//   next in the order                                                 the order "fetch", while it goes on working
#include <algorithm>
#include <format>

#include "agent/os/rollout/pace.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/spec.h"

namespace steppe::rollout {
namespace {

// Each of 10,000 machines is seen every ten seconds.
constexpr size_t kDoneWatchedAtOnce = 500;
constexpr Duration kDoneWatchPeriod = std::chrono::milliseconds(450);

}  // namespace

// The row has the boot id with which the machine took work again.
std::string Rules::crash_of(size_t at, const Sight& sight) const {
  const schema::MachineReport* report = sight.report;
  if (report == nullptr || report->crash().empty() || report->boot_id() == members_[at].row.boot_id()) return {};
  return "it has crashed: " + report->crash();
}

void Rules::begin_soak(Fleet& fleet, size_t at, const Sight& sight) {
  members_[at].row.set_boot_id(sight.report->boot_id());
  fleet.before_soak(members_[at].row);
  let_go(at, Phase::kSoaking, "");
}

void Rules::pass_gates(size_t at) {
  enter(at, Phase::kDone);
  if (std::ranges::any_of(rollout_.hardware(), &schema::RolloutHardware::proven)) grow_pace();
  if (room_for_) ++*room_for_;
}

void Rules::grow_pace() {
  const auto has_failed = [](const schema::RolloutHardware& one) { return one.failures() > 0; };
  if (!pace_grows(rollout_.spec(), taking_part_) || std::ranges::any_of(rollout_.hardware(), has_failed)) return;

  const int64_t pace = std::min(present_pace(rollout_, taking_part_) + 1, full_pace(rollout_.spec(), taking_part_));
  rollout_.set_pace(pace);
  step_.rollout = true;
}

void Rules::watch_one(Fleet& fleet, size_t at) {
  Member& member = members_[at];
  if (member.row.blamed()) return;
  const Sight sight = fleet.look(member);
  const bool is_there = sight.exists && sight.successor.empty();
  if (!is_there || sight.ready || sight.edge) silent_since_.erase(at);
  else silent_since_.try_emplace(at, now_.mono);
  if (!is_there) return;

  std::string why = crash_of(at, sight);
  // No turn begins during a silence, so it may be as long as the reboot of a large server.
  if (silent_since_.contains(at) && now_.mono - silent_since_.at(at) >= Duration(rollout_.spec().healthy_deadline()))
    why = "it has fallen silent since its update";
  if (!why.empty()) {
    silent_since_.erase(at);
    note(at, why);
    return blame(at, why);
  }

  schema::RolloutHardware& hardware = *rollout_.mutable_hardware(static_cast<int>(member.hardware));
  const bool runs_it = sight.ready && sight.report != nullptr && runs_goal(at, *sight.report);
  if (hardware.proven() || hardware.failures() > 0 || !runs_it || now_.mono - member.soaks_since < kProofTime) return;

  if (rollout_.pace() < 2) grow_pace();
  hardware.set_proven(true);
  step_.rollout = true;
  for (const size_t next : ahead_) {
    if (members_[next].hardware == member.hardware) step_.members.insert(next);  // Its lease says so.
  }
}

void Rules::watch_done(Fleet& fleet) {
  if (rollout_.aborting() || now_.mono < watch_at_) return;
  watch_at_ = now_.mono + kDoneWatchPeriod;

  for (size_t left = std::min(done_.size(), kDoneWatchedAtOnce); left > 0 && !rollout_.turning_back(); --left) {
    const auto next = done_.upper_bound(watched_);
    watched_ = next == done_.end() ? *done_.begin() : *next;
    watch_one(fleet, watched_);
  }
}

// Before any class is proven, only one machine goes anyway.
bool Rules::awaits_proof(size_t at) const {
  const size_t its = members_[at].hardware;
  if (!pace_grows(rollout_.spec(), taking_part_) || rollout_.hardware(static_cast<int>(its)).proven()) return false;
  return !away_.empty() && by_hardware_[its].done + by_hardware_[its].away > 0;
}

// A class whose first machine came late in the order would hold up the end for ten minutes.
void Rules::begin_new_classes(Fleet& fleet, size_t most) {
  const auto is_new = [](const Tally& one) { return one.done + one.away + one.unheard == 0 && one.pending > 0; };
  if (rollout_.pace() < 2 || std::ranges::none_of(by_hardware_, is_new)) return;

  std::optional<size_t> leader;
  for (auto next = pending_.begin(); next != pending_.end() && away_.size() < most;) {
    const size_t at = *next++;
    if (is_new(by_hardware_[members_[at].hardware]) && fleet.look(members_[at]).seat == Sight::Seat::kNone)
      try_lease(fleet, at, leader);
  }
}

// Servers go one at a time, and so they begin while the last clients go.
void Rules::begin_servers(Fleet& fleet, size_t most) {
  constexpr size_t kLastRounds = 3;
  if (rollout_.pace() < 2 || pending_.size() > kLastRounds * most) return;

  std::optional<size_t> leader;
  for (const size_t at : std::vector(pending_.rbegin(), pending_.rend())) {
    if (away_.size() >= most || fleet.look(members_[at]).seat == Sight::Seat::kNone) break;
    try_lease(fleet, at, leader);
  }
}

// An edge node's link may be metered, and so it fetches only what its turn needs.
void Rules::fetch_ahead(Fleet& fleet) {
  const bool goes_on = rollout_.status() == "running" && !rollout_.turning_back() && !away_.empty();
  if (!goes_on || !window_is_open(rollout_.spec(), now_.wall)) return;

  // The next round may be twice as large as this one.
  const int64_t wanted = std::min(2 * present_pace(rollout_, taking_part_), full_pace(rollout_.spec(), taking_part_));
  int64_t looked = 0;
  for (auto next = pending_.begin(); next != pending_.end() && looked++ < wanted; ++next) {
    Member& member = members_[*next];
    const bool is_paused = rollout_.hardware(static_cast<int>(member.hardware)).paused();
    if (!member.row.order().empty() || keeps_slots(member.row) || is_paused || member.edge) continue;

    const Sight sight = fleet.look(member);
    member.edge = sight.edge;
    if (sight.seat == Sight::Seat::kLeader && std::next(next) != pending_.end()) {
      --looked;  // It goes last.
      continue;
    }
    if (sight.edge || !sight.ready || sight.report == nullptr || runs_goal(*next, *sight.report)) continue;
    name_lease(*next);
    order(*next, "fetch");
    ahead_.insert(*next);
  }
}

// A machine with a lease leaves some of its own upkeep undone, and a pause may last for days.
void Rules::end_fetching_ahead() {
  for (const size_t at : std::exchange(ahead_, {})) order(at, "");
}

Step Rules::await_room(const std::vector<size_t>& crowded, Now now) {
  now_ = now;
  for (const size_t at : crowded) {
    if (members_[at].phase == Phase::kDraining) requeue(at, "waits for room for its allocations");
  }
  room_for_ = std::max<int64_t>(1, std::ssize(away_));
  return finish();
}

}  // namespace steppe::rollout
