#include "agent/os/rollout/rules.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/os/rollout/pace.h"
#include "agent/os/rollout/spec.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

// With so many classes of hardware failed and no node done, the fault is the image's.
constexpr int64_t kClassesThatProveTheImageBad = 2;

Phase phase_of(std::string_view name) {
  const auto* found = std::ranges::find(kPhaseNames, name);
  return found == kPhaseNames.end() ? Phase::kSkipped : static_cast<Phase>(found - kPhaseNames.begin());
}

}  // namespace

Rules::Rules(schema::Rollout rollout, std::vector<schema::RolloutNode> nodes, Now now)
    : rollout_(std::move(rollout)), by_hardware_(static_cast<size_t>(rollout_.hardware_size())), now_(now) {
  std::map<std::string, size_t> classes;
  for (const schema::RolloutHardware& one : rollout_.hardware()) classes.emplace(one.name(), classes.size());
  std::map<std::string, size_t> racks{{"", 0}};
  members_.reserve(nodes.size());
  for (schema::RolloutNode& row : nodes) {
    Member member{.phase = phase_of(row.state()), .since = now.mono, .hardware = classes[row.hardware()]};
    member.rack = racks.emplace(row.rack(), racks.size()).first->second;
    by_rack_.resize(racks.size());
    // Those that were skipped from the beginning stand at position 0.
    if (row.position() > 0) {
      ++taking_part_;
      ++by_rack_[member.rack].all;
    }
    if (!row.lease().empty() && (member.phase != Phase::kPending || row.going_back())) ++begun_;
    if (member.phase == Phase::kPending && row.order() == "fetch" && row.start_time() == 0)
      ahead_.insert(members_.size());
    member.soaks_since = now.mono;
    member.row = std::move(row);
    members_.push_back(std::move(member));
    count(members_.size() - 1, +1);
  }
}

void Rules::count(size_t at, int sign) {
  const Member& member = members_[at];
  const auto keep = [&](std::set<size_t>& set) { sign > 0 ? (void)set.insert(at) : (void)set.erase(at); };
  in_phase_[static_cast<size_t>(member.phase)] += sign;
  if (member.phase == Phase::kPending) {
    keep(pending_);
    by_hardware_[member.hardware].pending += sign;
  }
  if (member.phase == Phase::kDone) {
    keep(done_);
    by_hardware_[member.hardware].done += sign;
  }
  if (has_turn(member.phase) && member.row.set_aside()) {
    keep(aside_);
    if (!member.row.written_off()) by_hardware_[member.hardware].unheard += sign;
  } else if (has_turn(member.phase) || (member.phase == Phase::kLost && !member.row.written_off())) {
    keep(away_);
    by_hardware_[member.hardware].away += sign;
    by_rack_[member.rack].away += sign;
  }
}

void Rules::enter(size_t at, Phase phase, std::string reason) {
  count(at, -1);
  Member& member = members_[at];
  if (phase == Phase::kSoaking) member.soaks_since = now_.mono;
  ahead_.erase(at);
  silent_since_.erase(at);
  member.phase = phase;
  member.since = now_.mono;
  member.fine_since.reset();
  member.absent_since.reset();
  member.row.clear_set_aside();
  member.row.set_state(std::string(phase_name(phase)));
  // Why a node goes back stays with it.
  if (!member.row.going_back() || !reason.empty()) member.row.set_reason(std::move(reason));
  member.row.set_modify_time(now_.wall.unix_ns);
  if (!has_turn(phase)) member.row.clear_groups();
  count(at, +1);
  order(at, away_.contains(at) ? "wait" : "");
  step_.members.insert(at);
}

void Rules::describe(std::string_view status, std::string description) {
  if (rollout_.status() == status && rollout_.status_description() == description) return;
  rollout_.set_status(std::string(status));
  rollout_.set_status_description(std::move(description));
  step_.rollout = true;
}

// The first reason stays.
void Rules::halt(std::string why) {
  if (rollout_.status() == "running") describe("paused", std::move(why));
}

void Rules::give_up_pending(std::string_view why) {
  for (const size_t at : std::vector(pending_.begin(), pending_.end())) {
    const bool has_the_image = members_[at].row.going_back();
    members_[at].row.set_going_back(false);
    enter(at, has_the_image ? Phase::kDone : Phase::kSkipped, has_the_image ? "" : std::string(why));
  }
}

// May be repeated: a leader may have stored only some of its rows.
void Rules::turn_back() {
  give_up_pending("the rollout turned back");
  rollout_.set_turning_back(true);
  for (size_t at = 0; at < members_.size(); ++at) {
    if (members_[at].phase != Phase::kDone) continue;
    members_[at].row.set_going_back(true);
    enter(at, Phase::kPending, "the rollout turned back");
  }
  step_.rollout = true;
}

// A failure of this node, which counts against its class of hardware.
void Rules::blame(size_t at, const std::string& why) {
  const Member& member = members_[at];
  const std::string told = std::format("{}: {}", member.row.name(), why);
  if (member.row.going_back()) return halt(told);
  members_[at].row.set_blamed(true);
  step_.members.insert(at);
  schema::RolloutHardware& hardware = *rollout_.mutable_hardware(static_cast<int>(member.hardware));
  hardware.set_failures(hardware.failures() + 1);
  step_.rollout = true;
  if (hardware.failures() <= rollout_.spec().max_failures()) return;
  hardware.set_paused(true);
  hardware.set_failed(true);
  if (rollout_.spec().auto_revert() && !rollout_.aborting()) {
    if (!rollout_.turning_back()) turn_back();
    return;
  }
  const auto goes_on = [&](size_t other) {
    return !rollout_.hardware(static_cast<int>(members_[other].hardware)).paused();
  };
  const bool hopeless =
      in_phase_[static_cast<size_t>(Phase::kDone)] == 0 &&
      std::ranges::count_if(rollout_.hardware(), &schema::RolloutHardware::paused) >= kClassesThatProveTheImageBad;
  if (!pending_.empty() && (hopeless || !rollout_.profiles().empty() || std::ranges::none_of(pending_, goes_on)))
    halt(told);
}

// Whether another node belongs to the wave that is under way. The next one begins `wave_pause` after the last turn.
bool Rules::wave_allows() {
  const schema::RolloutSpec& spec = rollout_.spec();
  const auto wave = static_cast<int>(rollout_.wave());
  if (wave + 1 >= spec.waves_size() || begun_ < amount_of(spec.waves(wave), taking_part_)) return true;
  if (!away_.empty()) return false;
  if (!wave_ended_) wave_ended_ = now_.mono;
  if (now_.mono - *wave_ended_ < Duration(spec.wave_pause())) {
    describe("running", std::format("wave {} is over; the next begins {} after it", wave + 1,
                                    format_duration(Duration(spec.wave_pause()))));
    return false;
  }
  wave_ended_.reset();
  rollout_.set_wave(wave + 1);
  step_.rollout = true;
  return false;
}

int64_t Rules::most_away() const {
  const int64_t pace = present_pace(rollout_, taking_part_);
  return std::min(pace, room_for_.value_or(pace));
}

bool Rules::may_await_room(size_t at) const {
  return pace_grows(rollout_.spec(), taking_part_) && away_.size() > 1 && members_[at].phase == Phase::kDraining &&
         members_[at].row.order() == "wait" && !members_[at].row.going_back();
}

void Rules::name_lease(size_t at) {
  schema::RolloutNode& row = members_[at].row;
  if (row.has_profile() && !row.going_back())
    row.mutable_profile()->set_attempt(std::format("{}/{}", rollout_.id(), row.retries()));
  row.set_lease(rollout_.id() + (row.going_back() ? "/back" : ""));
}

void Rules::lease(size_t at, const Sight& sight) {
  schema::RolloutNode& row = members_[at].row;
  if (!row.going_back()) {
    ++begun_;
    row.set_start_time(now_.wall.unix_ns);
  }
  name_lease(at);
  if (!row.going_back() && sight.report != nullptr) row.set_from_version(sight.report->version());
  enter(at, Phase::kLeased);
  if (!row.going_back()) order(at, "fetch");
  describe("running", rollout_.turning_back() ? "turning back" : "");
}

// The leader is not leased here, but named: it goes when nobody else will.
Rules::Hindrance Rules::try_lease(Fleet& fleet, size_t at, std::optional<size_t>& leader) {
  const Member& member = members_[at];
  const schema::RolloutSpec& spec = rollout_.spec();
  if (!member.row.going_back()) {
    if (rollout_.hardware(static_cast<int>(member.hardware)).paused()) return Hindrance::kHardware;
    const Tally& same = by_hardware_[member.hardware];
    // The image may be why they are silent.
    if (same.unheard > same.done) return Hindrance::kUnheard;
    if (same.done < spec.canaries() && same.done + same.away >= spec.canaries()) return Hindrance::kTurn;
    if (awaits_proof(at)) return Hindrance::kTurn;

    // Bad settings fail on any hardware, so the first canaries go alone.
    const bool untested = !rollout_.profiles().empty() && in_phase_[static_cast<size_t>(Phase::kDone)] == 0;
    if (untested && spec.canaries() > 0 && std::ssize(away_) >= spec.canaries()) return Hindrance::kTurn;
  }
  const Tally& rack = by_rack_[member.rack];
  if (member.rack != 0 && rack.away > 0 && !spec.max_unavailable_per_rack().empty() &&
      rack.away >= amount_of(spec.max_unavailable_per_rack(), rack.all)) {
    return Hindrance::kTurn;
  }
  Sight sight = fleet.look(member);
  if (follow_successor(at, sight)) sight = fleet.look(member);
  if (!sight.exists) {
    enter(at, Phase::kSkipped, "the node is gone");
    return Hindrance::kNone;
  }
  members_[at].edge = may_fetch_late(at, sight);
  if (members_[at].edge) {
    const std::string waits = fetch_waits_for(at, sight);
    if (member.row.order() == "fetch") note(at, waits);
    if (!waits.empty()) return Hindrance::kEdge;
  }
  if (!sight.ready) return Hindrance::kOffline;
  if (sight.report != nullptr && runs_goal(at, *sight.report)) {
    enter(at, member.row.going_back() ? Phase::kReverted : Phase::kSkipped,
          member.row.keeps_image() ? "it has those settings already" : "it runs that image already");
    return Hindrance::kNone;
  }
  if (sight.seat != Sight::Seat::kNone) {
    const auto serves = [&](size_t other) { return fleet.look(members_[other]).seat != Sight::Seat::kNone; };
    if (std::ranges::any_of(away_, serves)) return Hindrance::kTurn;
    if (!sight.spared) return Hindrance::kQuorum;
    if (sight.seat == Sight::Seat::kLeader) {
      leader = at;
      return Hindrance::kNone;
    }
  }
  lease(at, fleet.look(member));
  return Hindrance::kNone;
}

void Rules::lease_some(Fleet& fleet) {
  if (pending_.empty() || rollout_.status() != "running") return;
  const bool back = rollout_.turning_back();
  const auto most = static_cast<size_t>(most_away());
  if (away_.size() >= most) return;
  if (!back && !window_is_open(rollout_.spec(), now_.wall)) {
    stuck_since_.reset();
    return describe("running", std::format("waits for its window ({})", rollout_.spec().window()));
  }
  if (!silent_since_.empty()) {
    const std::string& name = members_[silent_since_.begin()->first].row.name();
    return describe("running", std::format("waits for {}, which has fallen silent since its update", name));
  }
  if (!back) {
    begin_new_classes(fleet, most);
    begin_servers(fleet, most);
  }

  Hindrance worst = Hindrance::kNone;
  std::optional<size_t> leader;
  for (auto next = pending_.begin(); next != pending_.end() && away_.size() < most;) {
    if (!back && !wave_allows()) return;
    worst = std::max(worst, try_lease(fleet, *next++, leader));
  }
  if (away_.empty() && leader && worst != Hindrance::kQuorum) lease(*leader, fleet.look(members_[*leader]));
  if (away_.empty() && !pending_.empty()) be_stuck(worst);
  else stuck_since_.reset();
}

// Nobody has a turn, and nobody can begin one.
void Rules::be_stuck(Hindrance hindrance) {
  if (hindrance == Hindrance::kEdge) return await_edge();
  if (hindrance == Hindrance::kUnheard)
    return describe(
        "running",
        "waits for edge nodes that have not finished their update; `steppe rollout resume` goes on without them");
  if (hindrance == Hindrance::kHardware) {
    std::vector<std::string> classes;
    for (const schema::RolloutHardware& one : rollout_.hardware()) {
      if (one.paused()) classes.push_back(one.name());
    }
    return halt("the image failed on " + join(classes, ", "));
  }
  if (!stuck_since_) stuck_since_ = now_.mono;
  const bool quorum = hindrance == Hindrance::kQuorum;
  const char* why =
      quorum ? "the servers would lose their quorum without the next one of them" : "waits for nodes that are offline";
  // A profile's machines catch up in a later rollout.
  const bool waits = quorum || rollout_.profiles().empty();
  if (waits && now_.mono - *stuck_since_ < Duration(rollout_.spec().lease_deadline())) return describe("running", why);
  stuck_since_.reset();
  if (quorum) return halt(why);
  for (const size_t at : std::vector(pending_.begin(), pending_.end())) {
    const Member& member = members_[at];
    if (member.edge) continue;
    if (member.row.going_back() || !rollout_.hardware(static_cast<int>(member.hardware)).paused()) {
      enter(at, Phase::kSkipped, "it was offline");
    }
  }
}

// Ends the rollout when nothing is left to do, and pauses it when only lost nodes are in its way.
void Rules::settle() {
  const auto in = [&](Phase phase) { return in_phase_[static_cast<size_t>(phase)]; };
  if (std::ranges::any_of(away_, [&](size_t at) { return has_turn(members_[at].phase); })) return;
  const bool ending = rollout_.aborting() && pending_.empty();
  if (!away_.empty() && !ending) {
    const schema::RolloutNode& lost = members_[*away_.begin()].row;
    return halt(std::format("{}: {}", lost.name(), lost.reason()));
  }
  if (!pending_.empty()) return;
  if (ending) release_aside("the rollout was aborted");
  if (!aside_.empty()) return await_edge();

  std::vector<std::string> counts;
  for (const Phase phase : {Phase::kDone, Phase::kReverted, Phase::kLost, Phase::kSkipped}) {
    if (in(phase) > 0) counts.push_back(std::format("{} {}", in(phase), phase_name(phase)));
  }
  const bool failed =
      in(Phase::kLost) > 0 || std::ranges::any_of(rollout_.hardware(), &schema::RolloutHardware::paused);
  const char* status = failed ? "failed" : "complete";
  if (rollout_.aborting()) status = "aborted";
  if (rollout_.turning_back()) status = "reverted";

  // The counts do not show a machine that has failed after its turn.
  const auto late = std::ranges::find_if(done_, [&](size_t at) { return members_[at].row.blamed(); });
  if (failed && late != done_.end())
    counts.push_back(std::format("but {}: {}", members_[*late].row.name(), members_[*late].row.reason()));
  describe(status, join(counts, ", "));
  rollout_.set_end_time(now_.wall.unix_ns);
  for (const size_t at : away_) order(at, "");
}

Step Rules::finish() {
  if (rollout_.status() != "running") end_fetching_ahead();
  if (rollout_.awaits_edge() && (!away_.empty() || rollout_.status() != "running")) {
    rollout_.clear_awaits_edge();
    step_.rollout = true;
  }

  if (!step_.members.empty() || rollout_.nodes().empty()) {
    rollout_.clear_nodes();
    for (size_t i = 0; i < in_phase_.size(); ++i) {
      if (in_phase_[i] > 0) (*rollout_.mutable_nodes())[std::string(kPhaseNames[i])] = in_phase_[i];
    }
    step_.rollout = true;
  }
  return std::exchange(step_, {});
}

Step Rules::step(Fleet& fleet, Now now) {
  now_ = now;
  if (!is_open(rollout_)) return {};
  const bool back = rollout_.turning_back();
  std::vector turns(away_.begin(), away_.end());
  turns.insert(turns.end(), aside_.begin(), aside_.end());
  for (const size_t at : turns) {
    // That it turns back is stored before any node is let go for it: the next leader would drain that node again.
    if (rollout_.turning_back() == back) advance(fleet, at);
  }
  watch_done(fleet);
  lease_some(fleet);
  fetch_ahead(fleet);
  settle();
  return finish();
}

Step Rules::pause(Now now) {
  now_ = now;
  halt("an operator paused it");
  return finish();
}

Step Rules::resume(Now now) {
  now_ = now;
  for (schema::RolloutHardware& hardware : *rollout_.mutable_hardware()) {
    hardware.set_failures(0);
    hardware.set_paused(false);
  }
  if (rollout_.pace() < 2 && std::ranges::any_of(rollout_.hardware(), &schema::RolloutHardware::proven)) grow_pace();
  for (const size_t at : std::vector(away_.begin(), away_.end())) {
    if (members_[at].phase == Phase::kStaged) members_[at].since = now.mono;
    if (members_[at].phase != Phase::kLost) continue;
    count(at, -1);
    members_[at].row.set_written_off(true);
    count(at, +1);
    order(at, "");
  }
  for (const size_t at : std::vector(aside_.begin(), aside_.end())) {
    count(at, -1);
    members_[at].row.set_written_off(true);
    count(at, +1);
    step_.members.insert(at);
  }
  stuck_since_.reset();
  describe("running", "");
  step_.rollout = true;
  return finish();
}

Step Rules::supersede(Now now) {
  if (rollout_.aborting() || rollout_.turning_back()) return {};

  rollout_.set_superseded(true);
  return abort(Afterwards::kStay, now);
}

Step Rules::abort(Afterwards afterwards, Now now) {
  now_ = now;
  if (afterwards == Afterwards::kTurnBack) {
    rollout_.set_aborting(false);
    turn_back();
    describe("running", "turning back");
  } else {
    give_up_pending("the rollout was aborted");
    rollout_.set_aborting(true);
    rollout_.set_turning_back(false);
    describe("running", "it is being aborted, and ends with the updates that have begun");
  }
  step_.rollout = true;
  return finish();
}

}  // namespace steppe::rollout
