#include "tests/rollout/model_fleet.h"

#include <algorithm>
#include <utility>

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using rollout::Act;
using rollout::Gates;
using rollout::Sight;

constexpr Duration kHeartbeatGrace = 30s;  // a machine that is off looks ready for so long
constexpr Duration kForEver = 24h * 3650;

size_t index_of(const rollout::Member& member) { return static_cast<size_t>(member.row.position() - 1); }

}  // namespace

ModelFleet::ModelFleet(Rng& rng, std::vector<Machine> machines, Bug bug)
    : rng_(rng), machines_(std::move(machines)), bug_(bug) {
  for (size_t at = 0; at < machines_.size(); ++at) {
    tell(machines_[at]);
    if (machines_[at].serves) servers_.push_back(at);
  }
  leader_ = servers_[rng_.below(servers_.size())];
}

size_t ModelFleet::servers_up() const {
  return static_cast<size_t>(std::ranges::count_if(servers_, [&](size_t at) { return machines_[at].up; }));
}

void ModelFleet::tell(Machine& machine, bool gave_up) const {
  schema::MachineReport& report = machine.report;
  report.set_lease(machine.lease);
  report.set_version(machine.runs_new ? "2" : "1");
  report.set_digest(machine.runs_new ? kNewDigest : "old");
  report.set_next(machine.starts_new ? kNewDigest : "old");
  report.set_trial(machine.on_trial);
  report.set_fetched(machine.fetched);
  report.set_boot_id(std::to_string(machine.boots));
  report.set_gave_up(gave_up);
  report.set_crash(machine.crashed_at ? "kernel panic" : "");
  if (gave_up) report.set_error("it refuses the image");
  if (machine.refuses && report.refused().empty()) report.add_refused(kNewDigest);
}

Sight ModelFleet::look(const rollout::Member& member) {
  const size_t at = index_of(member);
  const Machine& machine = machines_[at];
  Sight sight{
      .exists = true, .ready = machine.up || now_ - machine.silent_since < kHeartbeatGrace, .held = machine.held};
  sight.draining = machine.draining;
  sight.empty = (machine.held || machine.faulty) && machine.allocs == 0;
  sight.report = &machine.report;
  if (machine.serves && bug_ != Bug::kServersAreNotKnown) {
    sight.seat = at == leader_ && bug_ != Bug::kLeaderIsNotKnown ? Sight::Seat::kLeader : Sight::Seat::kFollower;
    const size_t others = servers_up() - (machine.up ? 1 : 0);
    sight.spared = bug_ == Bug::kQuorumIsNotAsked || others >= std::min(servers_.size() / 2 + 1, servers_.size() - 1);
    sight.has_successor = servers_.size() > 2;
  }
  if (bug_ == Bug::kDrainIsNotAwaited) {
    sight.empty = machine.held;
    sight.draining = false;
  }
  if (bug_ == Bug::kTrialCountsAsGood || (bug_ == Bug::kFallbackCountsAsDone && machine.refuses)) {
    twisted_ = machine.report;
    twisted_.set_trial(false);
    if (bug_ == Bug::kFallbackCountsAsDone) twisted_.set_digest(kNewDigest);
    sight.report = &twisted_;
  }
  if (bug_ == Bug::kLateCrashesAreHidden && member.phase == rollout::Phase::kDone) return {.exists = false};
  return sight;
}

Gates ModelFleet::gates(const rollout::Member& member) {
  if (machines_[index_of(member)].fate == Fate::kBreaksJobs && bug_ != Bug::kGatesAreNotAsked) {
    return {rng_.chance(1, 2) ? Gates::Kind::kFailed : Gates::Kind::kWaitForNode, "a job fails there"};
  }
  return rng_.chance(1, 30) ? Gates{Gates::Kind::kWaitForJobs, "a job is not whole yet"} : Gates{};
}

void ModelFleet::elect() {
  std::vector<size_t> fit = servers_;
  std::erase_if(fit, [&](size_t at) { return at == leader_ || !machines_[at].up; });
  if (!fit.empty()) leader_ = fit[rng_.below(fit.size())];
  ++term_;
}

int64_t ModelFleet::room_beside(size_t at, bool with_other_turns) const {
  int64_t room = 0;
  for (const Machine& other : machines_) {
    if (&other == &machines_[at] || other.faulty) continue;
    if (other.held && with_other_turns) room -= other.allocs;
    else if (!other.draining) room += std::max<int64_t>(0, other.capacity - other.allocs - other.staying);
  }
  return std::max<int64_t>(0, room);
}

bool ModelFleet::is_crowded_out(size_t at) const {
  const int64_t room = room_beside(at, true);
  return !machines_[at].held && room < machines_[at].allocs && room < room_beside(at, false);
}

void ModelFleet::carry_out(Act act) {
  Machine& machine = machines_[act.member];
  awake_.insert(act.member);
  switch (act.kind) {
    case Act::Kind::kDrain:
      if (!machine.held) {
        machine.staying += std::max<int64_t>(0, machine.allocs - room_beside(act.member, true));
        machine.allocs = std::min(machine.allocs, room_beside(act.member, true));
      }
      if (!machine.draining && machine.allocs > 0) ++machine.evictions;
      machine.held = machine.draining = true;
      break;
    case Act::Kind::kRelease:
      if (bug_ == Bug::kNodesStayHeld && machine.refuses) break;
      machine.held = machine.faulty = machine.draining = false;
      machine.allocs += std::exchange(machine.staying, 0);
      break;
    case Act::Kind::kFault:
      machine.faulty = machine.faulty || machine.held;
      machine.held = false;
      break;
    case Act::Kind::kHandOver:
      if (rng_.chance(4, 5)) elect();
      break;
    case Act::Kind::kPowerCycle:
    case Act::Kind::kCheck:
    case Act::Kind::kEndCheck: break;
  }
}

void ModelFleet::take_order(size_t at, const schema::RolloutNode& row) {
  Machine& machine = machines_[at];
  machine.lease = row.order().empty() ? "" : row.lease();
  machine.order = row.order();
  machine.order_boot = row.boot_id();
  awake_.insert(at);
}

void ModelFleet::cut_power(size_t at, Duration for_how_long) {
  Machine& machine = machines_[at];
  if (!machine.up) return;
  machine.up = false;
  machine.silent_since = now_;
  machine.busy_until = now_ + for_how_long;
  if (machine.starts_new && !machine.runs_new && machine.fate == Fate::kFailsTrial)
    machine.busy_until = machine.busy_until + some(1000);
  if (machine.starts_new && machine.fate == Fate::kHangs) machine.busy_until = now_ + (machine.serves ? 3h : kForEver);
  awake_.insert(at);
  if (at == leader_) elect();
}

void ModelFleet::boot(Machine& machine) {
  if (machine.starts_new && (machine.fate == Fate::kFailsTrial || machine.fate == Fate::kHangs)) {
    machine.starts_new = false;
    machine.refuses = true;
  }
  machine.on_trial = machine.starts_new && (!machine.runs_new || machine.on_trial);
  machine.runs_new = machine.starts_new;
  if (machine.runs_new && !machine.runs_new_since) {
    machine.runs_new_since = now_;
    if (machine.fate == Fate::kCrashesLate) machine.crashes_at = now_ + some(560);
    if (machine.crashes_at) doomed_.insert(static_cast<size_t>(&machine - machines_.data()));
  }
  machine.up = true;
  machine.rebooted = machine.fetched = false;
  ++machine.boots;
  machine.busy_until = now_ + (machine.on_trial ? 60s : 0s);
  tell(machine);
}

void ModelFleet::obey(size_t at) {
  Machine& machine = machines_[at];
  machine.on_trial = false;
  bool gave_up = false;
  if (machine.order == "fetch") machine.fetched = true;
  if (machine.order == "stage" && !machine.starts_new) {
    gave_up = machine.fate == Fate::kIsRefused || machine.refuses;
    machine.starts_new = !gave_up;
  }
  if (machine.order == "revert" && machine.runs_new && machine.starts_new) {
    machine.starts_new = false;
    machine.refuses = true;
  }
  if (machine.order == "reboot" && machine.order_boot == machine.report.boot_id()) {
    machine.rebooted = true;
    return cut_power(at, some(90));
  }
  tell(machine, gave_up);
  machine.busy_until = now_ + some(30);
}

void ModelFleet::drain(size_t at) {
  Machine& machine = machines_[at];
  if (machine.fate == Fate::kDrainSticks && machine.allocs > 0) return;
  while (machine.allocs > 0 && rng_.chance(2, 3)) {
    size_t to = rng_.below(machines_.size());
    const auto takes_it = [&] {
      const Machine& other = machines_[to];
      return !other.held && !other.faulty && other.up && other.allocs < other.capacity;
    };
    for (size_t tried = 0; tried < machines_.size() && !takes_it(); ++tried) to = (to + 1) % machines_.size();

    --machine.allocs;
    ++(takes_it() ? machines_[to].allocs : machine.staying);
  }
  machine.draining = machine.allocs > 0;
  if (bug_ == Bug::kDrainsTwice && machine.allocs == 0 && machine.evictions == 1)
    machine.allocs = 1, machine.draining = false;
}

void ModelFleet::live(size_t at) {
  Machine& machine = machines_[at];
  if (machine.draining && has_leader()) drain(at);
  if (now_ < machine.busy_until) return;
  if (!machine.up) return boot(machine);
  obey(at);
  if (machine.up && machine.order.empty() && !machine.draining) awake_.erase(at);
}

void ModelFleet::tick(MonoTime now) {
  now_ = now;
  for (const size_t at : std::set(doomed_)) {
    Machine& machine = machines_[at];
    if (now_ < *machine.crashes_at || !machine.up) continue;
    doomed_.erase(at);
    if (!machine.runs_new) continue;
    machine.crashed_at = now_;
    machine.crashed_at_work = !machine.held && !machine.faulty && machine.order != "reboot" && !machine.on_trial;
    cut_power(at, 20s);
  }
  for (auto next = awake_.begin(); next != awake_.end();) live(*next++);
  if (!machines_[leader_].up && has_leader()) elect();
}

}  // namespace steppe::rollout_sim
