// One node's turn: the table at the top of rules.h.
#include <algorithm>
#include <format>

#include "agent/os/rollout/rules.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

constexpr const char* kNodeIsGone = "the node is gone";

std::string span_of(int64_t nanoseconds) { return format_duration(Duration(nanoseconds)); }

std::string not_back(const schema::Rollout& rollout) {
  return "it was not back on a good image after " + span_of(rollout.spec().lease_deadline());
}

bool is_untouched(const Member& member) { return member.phase <= Phase::kDraining && member.row.order() != "stage"; }

// Returns why a profile's machine gives up its turn, or "".
std::string_view why_turn_is_void(const Member& member, const Sight& sight) {
  const schema::RolloutNode& row = member.row;
  if (row.going_back()) return {};
  if (!sight.exists) return kNodeIsGone;
  if (member.phase == Phase::kLeased && !sight.ready && !sight.edge) return "it was offline";
  if (!row.has_profile() || sight.report == nullptr) return {};

  // The trial of its own document may wait for a reboot that only an operator can ask for.
  const schema::MachineProfileReport& has = sight.report->profile();
  const bool tried = has.next() == row.profile().stamp() || has.failed_attempt() == row.profile().attempt();
  if (!has.own_trial() || tried || !(is_untouched(member) || row.keeps_image())) return {};
  return "its own configuration is on trial: reboot it if that trial waits for the next start";
}

}  // namespace

// What the machine says, once it has seen its lease: whatever it said before may be of another start.
const schema::MachineReport* Rules::answer(size_t at, const Sight& sight) const {
  return sight.report != nullptr && sight.report->lease() == members_[at].row.lease() ? sight.report : nullptr;
}

bool Rules::is_goal(size_t at, const std::string& digest) const {
  const bool is_new = digest == digest_for(rollout_, members_[at].row);
  return members_[at].row.going_back() ? !digest.empty() && !is_new : is_new;
}

Absent Rules::absent() const {
  Absent out;
  for (const size_t other : away_) {
    const Member& member = members_[other];
    if (member.phase == Phase::kRebooting || member.phase == Phase::kTrial) out.restarting.insert(member.row.node_id());
  }
  for (const Act& act : step_.acts) {
    if (act.kind == Act::Kind::kDrain) out.draining.insert(members_[act.member].row.node_id());
  }
  return out;
}

bool Rules::overdue(size_t at, int64_t nanoseconds) const {
  return now_.mono - members_[at].since >= Duration(nanoseconds) + members_[at].notice;
}

void Rules::order(size_t at, std::string_view what) {
  if (members_[at].row.order() == what) return;
  members_[at].row.set_order(std::string(what));
  step_.members.insert(at);
}

// What it waits for, for people.
void Rules::note(size_t at, std::string what) {
  schema::RolloutNode& row = members_[at].row;
  if (row.going_back() || row.reason() == what) return;
  row.set_reason(std::move(what));
  step_.members.insert(at);
}

void Rules::let_go(size_t at, Phase phase, std::string why) {
  step_.acts.push_back({Act::Kind::kRelease, at});
  enter(at, phase, std::move(why));
}

void Rules::lose(size_t at, const std::string& why) {
  step_.acts.push_back({Act::Kind::kFault, at});
  blame(at, why);
  enter(at, Phase::kLost, why);
}

void Rules::send_back(size_t at, const std::string& why) {
  schema::RolloutNode& row = members_[at].row;
  step_.acts.push_back({Act::Kind::kEndCheck, at});  // a drain would wait for it
  row.set_going_back(true);
  row.set_live(row.live() && row.keeps_image());
  row.set_lease(rollout_.id() + "/back");
  enter(at, Phase::kLeased, why);
}

void Rules::advance(Fleet& fleet, size_t at) {
  const Member& member = members_[at];
  const Sight sight = fleet.look(member);
  if (follow_successor(at, sight)) return;

  // A profile's machine, or the node that replaces it, catches up later, as if it had had no turn.
  if (const std::string_view why = why_turn_is_void(member, sight); !why.empty() && !rollout_.profiles().empty()) {
    --begun_;
    members_[at].row.clear_lease();
    return let_go(at, Phase::kSkipped, std::string(why));
  }

  if (!sight.exists) return let_go(at, Phase::kSkipped, kNodeIsGone);
  const bool forward = !member.row.going_back();
  if (forward && is_untouched(member) && (rollout_.aborting() || rollout_.turning_back())) {
    return let_go(at, Phase::kSkipped, rollout_.aborting() ? "the rollout was aborted" : "the rollout turned back");
  }
  if (edge_waits(at, sight)) return;

  switch (member.phase) {
    case Phase::kLeased: return leased(fleet, at, sight);
    case Phase::kDraining: return draining(fleet, at, sight);
    case Phase::kStaged: return staged(fleet, at, sight);
    case Phase::kSoaking: return soaking(fleet, at, sight);
    default: return member.row.live() ? applying(fleet, at, sight) : restarting(fleet, at, sight);
  }
}

// The file comes while the node still works: one that cannot get it is not drained.
void Rules::leased(Fleet& fleet, size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::MachineReport* report = answer(at, sight);
  if (member.row.going_back() || (report != nullptr && report->fetched() && sight.ready)) {
    if (member.row.going_back() ? member.row.live() && member.row.keeps_image()
                                : member.row.keeps_image() && !report->needs_reboot()) {
      fleet.before_drain(member.row);
      return begin_live(at);
    }

    member.row.clear_live();
    const bool may_refuse = !member.row.going_back() && !rollout_.spec().drain_force();
    if (const std::string why = may_refuse ? fleet.why_drain_cannot_end(member) : ""; !why.empty()) {
      halt(std::format("{}: {}", member.row.name(), why));
      return let_go(at, Phase::kSkipped, why);
    }
    fleet.before_drain(member.row);
    return enter(at, Phase::kDraining);
  }

  const std::string what = member.row.keeps_image() ? "the settings" : "the image";
  const bool gave_up = report != nullptr && report->gave_up();
  if (!gave_up && !overdue(at, rollout_.spec().lease_deadline())) {
    return note(at, report != nullptr && !report->error().empty() ? report->error() : "fetches " + what);
  }
  std::string why = "it did not get " + what + " in " + span_of(rollout_.spec().lease_deadline());
  if (report != nullptr && !report->error().empty()) why = (gave_up ? "" : why + ": ") + report->error();
  if (sight.ready) blame(at, why);
  let_go(at, Phase::kSkipped, sight.ready ? why : "it was offline");
}

void Rules::draining(Fleet& fleet, size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::RolloutSpec& spec = rollout_.spec();
  const std::string_view wanted = member.row.going_back() ? "revert" : "stage";
  const bool emptied = sight.held && sight.empty && !sight.draining;
  const bool ordered = member.row.order() == wanted;
  const std::string limit_waits = sight.held || ordered ? "" : fleet.limit_waits_for(member, absent());
  if (!ordered && !emptied) {
    // With drain_force the drainer ends what is left at the deadline, which takes its own time.
    const int64_t limit = spec.drain_deadline() + (spec.drain_force() ? spec.lease_deadline() : 0);
    const std::string waits = limit_waits.empty() ? fleet.drain_waits_for(member) : limit_waits;
    if (overdue(at, limit)) {
      const std::string why = std::format("its drain did not end in {}: it {}", span_of(limit), waits);
      halt(std::format("{}: {}", member.row.name(), why));
      return let_go(at, Phase::kSkipped, why);
    }
    note(at, waits);
  }
  if (!limit_waits.empty()) return;
  if (!emptied && (!sight.held || !sight.draining)) step_.acts.push_back({Act::Kind::kDrain, at});
  if (!ordered) {
    if (!emptied) return;
    member.since = now_.mono;
    if (sight.report != nullptr) member.row.set_boot_id(sight.report->boot_id());
    note(at, keeps_slots(member.row) ? "prepares its next start" : "writes its slot");
    return order(at, wanted);
  }
  const schema::MachineReport* report = answer(at, sight);
  if (report != nullptr && (starts_goal(at, *report) || runs_goal(at, *report))) {
    return enter(at, Phase::kStaged);
  }
  if (report != nullptr && report->gave_up()) {
    const std::string why = report->error();
    if (member.row.going_back())
      return lose(at, std::format("{}; and it cannot go back: {}", member.row.reason(), why));
    blame(at, why);
    if (std::ranges::contains(report->refused(), digest_for(rollout_, members_[at].row)))
      member.row.set_failed_start(report->failed_start());
    return let_go(at, Phase::kSkipped, why);
  }
  const bool said = report != nullptr && !report->error().empty();
  if (said) note(at, report->error());
  if (!overdue(at, spec.lease_deadline())) return;
  const std::string why =
      "it did not write its slot in " + span_of(spec.lease_deadline()) + (said ? ": " + report->error() : "");
  if (!said || !sight.ready || member.row.going_back()) return lose(at, why);
  blame(at, why);
  let_go(at, Phase::kSkipped, why);
}

void Rules::staged(Fleet& fleet, size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::MachineReport* report = answer(at, sight);
  const bool late = overdue(at, rollout_.spec().lease_deadline());
  if (report == nullptr || !sight.ready) {
    if (late) lose(at, "it fell silent with the image in its slot");
    return;
  }
  // A machine that lost its power meanwhile has tried the image by itself.
  if (runs_goal(at, *report) || !starts_goal(at, *report)) {
    member.row.clear_boot_id();
    return enter(at, Phase::kRebooting);
  }
  if (!sight.held || !sight.empty) {
    if (!sight.held || !sight.draining) step_.acts.push_back({Act::Kind::kDrain, at});
    if (late) halt(member.row.name() + ": it has work again, and its drain does not end");
    return;
  }

  if (const std::string waits = fleet.limit_waits_for(member, absent()); !waits.empty()) {
    if (late) halt(std::format("{}: it {}", member.row.name(), waits));
    return note(at, waits);
  }

  const bool hands_over = sight.seat == Sight::Seat::kLeader && sight.has_successor;
  const std::string boot_id = report->boot_id();
  // A node may have become a server since it was leased.
  const auto is_away = [&](size_t other) {
    return members_[other].phase == Phase::kRebooting && fleet.look(members_[other]).seat != Sight::Seat::kNone;
  };
  const bool spared = sight.spared && (sight.seat == Sight::Seat::kNone || std::ranges::none_of(away_, is_away));
  if (spared && !hands_over) {
    member.row.set_boot_id(boot_id);
    enter(at, Phase::kRebooting);
    return order(at, "reboot");
  }
  if (spared) step_.acts.push_back({Act::Kind::kHandOver, at});
  const char* why = spared ? "no other server has taken the lead yet" : "the quorum cannot spare this server";
  note(at, why);
  if (late) halt(std::format("{}: {}", member.row.name(), why));
}

// Rebooting, on trial, or lost.
void Rules::restarting(Fleet& fleet, size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::MachineReport* report = answer(at, sight);
  const bool lost = member.phase == Phase::kLost;
  const bool heard = report != nullptr && sight.ready && report->boot_id() != member.row.boot_id();
  // It was out of reach before it had written its slot, or restarted for it: its turn goes on from there.
  const bool waits = lost && report != nullptr && sight.ready && !report->gave_up() && !runs_goal(at, *report);
  if (waits && starts_goal(at, *report)) return enter(at, Phase::kStaged);
  if (waits && !heard) {
    enter(at, Phase::kDraining);
    return order(at, member.row.going_back() ? "revert" : "stage");
  }
  if (heard && runs_goal(at, *report)) {
    if (report->trial() || report->profile().trial()) {
      // A lost one goes on once its image is good: it would be lost again and again otherwise.
      if (member.phase == Phase::kRebooting) return enter(at, Phase::kTrial);
    } else if (member.row.going_back()) {
      return let_go(at, Phase::kReverted, "");
    } else if (member.row.diskless() && member.row.has_profile()) {
      return begin_live(at);
    } else {
      return begin_soak(fleet, at, sight);
    }
  } else if (heard && member.row.has_profile() && !member.row.diskless() && !member.row.going_back()) {
    // It can go back only once its trials are over.
    if (!starts_goal(at, *report) && !report->trial() && !report->profile().trial()) return fell_short(at, sight);
  } else if (heard && !starts_goal(at, *report) && !member.row.going_back()) {
    const bool lacked_link = report->untried() == digest_for(rollout_, member.row);
    if (lacked_link && retry_trial(at)) return;

    const std::string why = std::format("{} failed its trial, and the machine went back to {}",
                                        version_for(rollout_, member.row), report->version());
    const bool tried = lacked_link || std::ranges::contains(report->refused(), digest_for(rollout_, members_[at].row));
    member.row.set_failed_start(report->failed_start());
    if (!lost) blame(at, tried ? why : "it started its old image again");
    return let_go(at, Phase::kReverted, tried ? why : "it started its old image again");
  }
  if (lost || !overdue(at, rollout_.spec().lease_deadline())) return;

  // One whose heartbeats come is alive, and a task may be holding back its reboot.
  if (rollout_.spec().power_cycle() && !sight.ready && !member.row.power_cycled()) {
    member.row.set_power_cycled(true);
    member.since = now_.mono;
    step_.members.insert(at);
    step_.acts.push_back({Act::Kind::kPowerCycle, at});
    return note(at, "its power is cycled, because it has not come back");
  }
  lose(at, not_back(rollout_) + (member.row.power_cycled() ? ", even with a power cycle" : ""));
}

Step Rules::power_cycle_failed(size_t at, const std::string& why, Now now) {
  now_ = now;
  lose(at, std::format("{}, and its power could not be cycled: {}", not_back(rollout_), why));
  return finish();
}

void Rules::soaking(Fleet& fleet, size_t at, const Sight& sight) {
  Member& member = members_[at];
  const schema::RolloutSpec& spec = rollout_.spec();
  if (sight.held) return step_.acts.push_back({Act::Kind::kRelease, at});
  const schema::MachineReport* report = answer(at, sight);
  if (report != nullptr && !runs_goal(at, *report)) {
    blame(at, "it left the image again");
    return enter(at, Phase::kReverted, "it left the image again");
  }
  if (rollout_.turning_back()) return send_back(at, "the rollout turned back");

  Gates gates{Gates::Kind::kFailed, crash_of(at, sight)};
  if (gates.why.empty())
    gates = sight.ready ? fleet.gates(member) : Gates{Gates::Kind::kWaitForNode, "its heartbeats do not come"};
  if (gates.kind == Gates::Kind::kHold) {
    if (!member.fine_since) member.fine_since = now_.mono;
    if (now_.mono - *member.fine_since >= Duration(spec.soak())) return pass_gates(at);
    return note(at, "");
  }
  member.fine_since.reset();
  if (gates.download_stamp != 0 && std::exchange(member.download_stamp, gates.download_stamp) != gates.download_stamp)
    member.download_advanced_at = now_.mono;
  const bool has_downloaded =
      member.download_stamp != 0 && now_.mono - member.download_advanced_at < Duration(spec.healthy_deadline());
  if (gates.kind != Gates::Kind::kFailed && (has_downloaded || !overdue(at, spec.soak() + spec.healthy_deadline()))) {
    if (gates.kind == Gates::Kind::kWaitForCheck) step_.acts.push_back({Act::Kind::kCheck, at});
    return note(at, gates.why);
  }
  if (gates.kind == Gates::Kind::kWaitForJobs) {
    halt(std::format("after {}: {}", member.row.name(), gates.why));
    return enter(at, Phase::kDone);
  }
  const std::string why = gates.why;
  blame(at, why);
  send_back(at, why);
}

}  // namespace steppe::rollout
