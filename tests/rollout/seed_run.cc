#include "tests/rollout/seed_run.h"
#include "agent/os/rollout/pace.h"

#include <algorithm>
#include <cstdio>
#include <format>
#include <map>

#include "agent/os/rollout/spec.h"
#include "init/base/assert.h"
#include "init/base/bytes.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using rollout::Rules;
using rollout::Step;

constexpr Duration kTick = 20s;
constexpr int64_t kMostTicks = 400'000;
constexpr int64_t kMostResumes = 6;

template <class T>
T one_of(Rng& rng, std::initializer_list<T> all) {
  return all.begin()[rng.below(all.size())];
}

schema::Rollout draw_rollout(Rng& rng, size_t classes) {
  schema::Rollout out;
  out.set_id("rollout");
  out.set_digest(kNewDigest);
  out.set_version("2");
  out.set_status("running");
  schema::RolloutSpec& spec = *out.mutable_spec();
  spec.set_image("2");
  spec.set_canaries(one_of<int64_t>(rng, {0, 1, 1, 3}));
  spec.set_max_unavailable(one_of(rng, {"", "", "", "", "", "", "1", "3", "10", "2%", "5%", "10%", "25%"}));
  spec.set_max_unavailable_per_rack(one_of(rng, {"", "", "1", "2", "20%"}));
  if (rng.chance(1, spec.max_unavailable().empty() ? 10 : 3)) {
    for (const char* wave : {"2", "10%", "50%"}) spec.add_waves(wave);
    spec.set_wave_pause(Duration(10min).count());
  }
  spec.set_soak(Duration(one_of<Duration>(rng, {0s, 30s, 1min})).count());
  spec.set_max_failures(one_of<int64_t>(rng, {0, 0, 2, 50}));
  spec.set_auto_revert(rng.chance(1, 6));
  STEPPE_ASSERT(rollout::complete_spec(spec).ok());
  for (size_t i = 0; i < classes; ++i) out.add_hardware()->set_name(std::format("class-{}", i));
  return out;
}

std::vector<Machine> draw_machines(Rng& rng, size_t count, size_t classes) {
  const auto bad = [&] { return static_cast<Fate>(1 + rng.below(6)); };
  std::vector<Fate> fates(classes, Fate::kWorks);
  for (Fate& fate : fates) fate = rng.chance(1, 8) ? bad() : Fate::kWorks;
  const auto racks = one_of<size_t>(rng, {0, 12, 40}), servers = one_of<size_t>(rng, {1, 3, 3, 5});
  const auto flukes = one_of<uint64_t>(rng, {0, 0, 2, 5});
  const bool is_full = rng.chance(1, 3);
  std::vector<Machine> all(count);
  for (size_t at = 0; at < count; ++at) {
    Machine& machine = all[at];
    machine.hardware = rng.below(classes);
    machine.rack = racks == 0 ? 0 : 1 + at % racks;
    machine.serves = at + servers >= count;
    machine.fate = rng.chance(flukes, count) ? bad() : fates[machine.hardware];
    machine.allocs = static_cast<int64_t>(rng.below(4));
    if (is_full) machine.capacity = machine.allocs + (rng.chance(1, 12) ? 1 : 0);
  }
  return all;
}

class Run {
 public:
  explicit Run(const SeedOptions& options)
      : options_(options),
        rng_(options.seed),
        classes_(1 + rng_.below(4)),
        stored_(draw_rollout(rng_, classes_)),
        fleet_(rng_, draw_machines(rng_, options.machines, classes_), options.bug),
        storm_(one_of<uint64_t>(rng_, {0, 1, 1, 8})),
        done_(classes_) {
    for (const Machine& machine : fleet_.machines()) {
      schema::RolloutNode& row = rows_.emplace_back();
      row.set_position(static_cast<int64_t>(rows_.size()));
      row.set_name(std::format("node-{}", rows_.size()));
      row.set_hardware(std::format("class-{}", machine.hardware));
      if (machine.rack != 0) row.set_rack(std::format("rack-{}", machine.rack));
      row.set_state("pending");
      ++in_rack_[machine.rack];
    }
  }

  SeedResult run() {
    for (int64_t tick = 0; rollout::is_open(stored_) && result_.violation.empty(); ++tick) {
      if (tick == kMostTicks) violate("it neither ends nor pauses: " + stored_.status_description());
      now_.mono = now_.mono + kTick;
      mishaps();
      fleet_.tick(now_.mono);
      if (!fleet_.has_leader()) continue;
      if (!rules_ || term_ != fleet_.term()) take_over();
      if (operate()) continue;
      carry_out(rules_->step(fleet_, now_));
      if (rules_) judge_late_crashes();
    }
    judge_the_end();
    result_.status = stored_.status();
    return result_;
  }

 private:
  void violate(const std::string& what) {
    if (result_.violation.empty()) result_.violation = what;
  }

  void mishaps() {
    if (rng_.chance(storm_, 40)) {
      const size_t any = rng_.below(rows_.size());
      const size_t at = touched_.empty() || rng_.chance(1, 2)
                            ? any
                            : *std::next(touched_.begin(), static_cast<ptrdiff_t>(any % touched_.size()));
      fleet_.cut_power(at, std::chrono::seconds(rng_.chance(1, 20) ? 2400 : 30 + rng_.below(200)));
    }
    const bool servers_turn = !touched_.empty() && fleet_.machines()[*touched_.rbegin()].serves;
    if (rng_.chance(storm_, servers_turn ? 40 : 2000) && fleet_.servers_up() == fleet_.servers().size()) {
      fleet_.cut_power(fleet_.servers()[rng_.below(fleet_.servers().size())],
                       std::chrono::seconds(60 + rng_.below(900)));
    }
  }

  // A new leader has the stored rows, and nothing else.
  void take_over() {
    term_ = fleet_.term();
    ++result_.leaders;
    schema::Rollout rollout = stored_;
    schema::RolloutSpec& spec = *rollout.mutable_spec();
    if (options_.bug == Bug::kOneTooMany) spec.set_max_unavailable(std::to_string(most_away() + 1));
    if (options_.bug == Bug::kRacksAreIgnored) spec.clear_max_unavailable_per_rack();
    if (options_.bug == Bug::kNoCanaries) spec.set_canaries(0);
    for (schema::RolloutHardware& hardware : *rollout.mutable_hardware()) {
      if (options_.bug == Bug::kGrowsWithoutProof) hardware.set_proven(true);
    }
    std::vector<schema::RolloutNode> rows = rows_;
    for (schema::RolloutNode& row : rows) {
      if (options_.bug == Bug::kLostNodesAreForgotten) row.set_written_off(true);
      if (options_.bug == Bug::kLeasesAreNotStored && row.state() == "draining") row.set_state("pending");
    }
    rules_.emplace(std::move(rollout), std::move(rows), now_);
  }

  // True: the operator said something.
  bool operate() {
    const auto afterwards = rng_.chance(1, 2) ? Rules::Afterwards::kStay : Rules::Afterwards::kTurnBack;
    if (stored_.status() == "paused") {
      if (stored_.status_description().empty()) violate("it is paused without a reason");
      if (!rng_.chance(1, 20)) return false;
      ++result_.pauses;
      if (result_.pauses <= (stored_.turning_back() ? 2 : 1) * kMostResumes) {
        carry_out(rules_->resume(now_));
        if (stored_.status() != "paused") lost_.clear();
      } else {
        carry_out(rules_->abort(stored_.turning_back() ? Rules::Afterwards::kStay : afterwards, now_));
      }
      return true;
    }
    if (!rng_.chance(storm_, 30'000)) return false;
    carry_out(rng_.chance(2, 3) ? rules_->pause(now_) : rules_->abort(afterwards, now_));
    return true;
  }

  // As the Conductor does, by a leader that may die before any act and before the rows are stored.
  void carry_out(const Step& step) {
    const bool rows_first = options_.bug == Bug::kRowsAreStoredBeforeActs;
    if (rows_first) store(step);
    const auto dies = [&] {
      if (result_.leaders < 40 && rng_.chance(storm_, 400)) rules_.reset();
      return !rules_;
    };
    std::vector<size_t> crowded;
    for (const rollout::Act act : step.acts) {
      if (dies()) return;
      if (act.kind == rollout::Act::Kind::kHandOver) continue;
      if (act.kind == rollout::Act::Kind::kDrain && fleet_.is_crowded_out(act.member)) {
        if (options_.bug != Bug::kRoomIsIgnored && rules_->may_await_room(act.member)) {
          crowded.push_back(act.member);
          continue;
        }
        judge_drain_without_room(act.member);
      }
      fleet_.carry_out(act);
      judge_availability();
    }
    if (step.idle() || dies()) return;
    if (!rows_first) store(step);
    if (!crowded.empty()) store(rules_->await_room(crowded, now_));
    for (const rollout::Act act : step.acts) {
      if (act.kind == rollout::Act::Kind::kHandOver) fleet_.carry_out(act);
    }
  }

  void store(const Step& step) {
    const schema::RolloutSpec spec = stored_.spec();
    const bool was_paused = stored_.status() == "paused";
    const auto has_failure = [](const schema::RolloutHardware& one) { return one.failures() > 0; };
    if (rules_->rollout().pace() > stored_.pace() && std::ranges::any_of(stored_.hardware(), has_failure) &&
        std::ranges::any_of(rules_->rollout().hardware(), has_failure))
      violate("the pace grows after a failure");
    stored_ = rules_->rollout();
    *stored_.mutable_spec() = spec;
    std::vector<size_t> begun;
    for (const size_t at : step.members) {
      const schema::RolloutNode& row = rules_->members()[at].row;
      if (rows_[at].state() == "pending" && row.state() == "leased") begun.push_back(at);
      judge_change(at, rows_[at], row);
      if (row.state() != "lost") lost_.erase(at);
      else if (rows_[at].state() != "lost") lost_.insert(at);
      rows_[at] = row;
      if (row.order().empty() && !fleet_.machines()[at].held && !lost_.contains(at)) touched_.erase(at);
      else touched_.insert(at);
      fleet_.take_order(at, row);
      result_.mark = crc32c(as_bytes(row.state()), static_cast<uint32_t>(result_.mark + at));
      if (options_.trace) {
        std::fprintf(stderr, "%6ld s  %s: %s, order \"%s\", %s; rollout %s %s\n", now_.mono.ns / 1'000'000'000,
                     row.name().c_str(), row.state().c_str(), row.order().c_str(), row.reason().c_str(),
                     stored_.status().c_str(), stored_.status_description().c_str());
      }
    }
    for (const size_t at : begun) judge_lease(at, was_paused);
  }

  int64_t most_away() const { return rollout::full_pace(stored_.spec(), std::ssize(rows_)); }
  bool pace_grows() const { return rollout::pace_grows(stored_.spec(), std::ssize(rows_)); }

  void judge_drain_without_room(size_t at) {
    const auto has_turn = [&](size_t other) { return other != at && fleet_.machines()[other].held; };
    if (pace_grows() && !rows_[at].going_back() && rows_[at].order() == "wait" &&
        std::ranges::any_of(touched_, has_turn))
      violate(rows_[at].name() + " is drained while other turns have the room for its work");
  }

  void judge_late_crashes() {
    if (stored_.aborting() || stored_.turning_back() || !rollout::is_open(stored_) || !has_late_crashes_) return;
    for (size_t at = 0; at < rows_.size(); ++at) {
      const Machine& machine = fleet_.machines()[at];
      const bool is_known = machine.crashed_at_work && machine.up && now_.mono - *machine.crashed_at > 20min;
      if (is_known && rows_[at].state() == "done" && !rows_[at].blamed())
        violate(rows_[at].name() + " has crashed, and that is no failure");
    }
  }

  // `hardware` is absent for any class.
  bool has_proof(std::optional<size_t> hardware) const {
    return std::ranges::any_of(fleet_.machines(), [&](const Machine& one) {
      return hardware.value_or(one.hardware) == one.hardware && one.runs_new_since &&
             now_.mono - *one.runs_new_since >= 10min && !one.crashed_at_work;
    });
  }

  void judge_availability() {
    std::map<size_t, int64_t> by_rack;
    int64_t away = 0;
    for (const size_t at : touched_) {
      const Machine& machine = fleet_.machines()[at];
      const bool leased = lost_.contains(at) || !rows_[at].order().empty();
      if (!machine.held && !(leased && (machine.faulty || machine.rebooted))) continue;
      if (++away > most_away()) violate(std::format("{} machines are unavailable, and {} may be", away, most_away()));
      const std::string& most = stored_.spec().max_unavailable_per_rack();
      if (machine.rack != 0 && !most.empty() &&
          ++by_rack[machine.rack] > rollout::amount_of(most, in_rack_[machine.rack])) {
        violate(std::format("too many machines of rack {} are unavailable", machine.rack));
      }
    }
  }

  void judge_lease(size_t at, bool was_paused) {
    const Machine& machine = fleet_.machines()[at];
    if (was_paused) violate(rows_[at].name() + " begins while the rollout is paused");
    int64_t all = 0, same = 0, servers = 0;
    for (const size_t other : touched_) {
      if (rows_[other].order().empty() || rows_[other].state() == "pending") continue;
      ++all;
      same += fleet_.machines()[other].hardware == machine.hardware ? 1 : 0;
      servers += fleet_.machines()[other].serves ? 1 : 0;
      if (at == fleet_.leader() && other != at) violate("the leader goes beside " + rows_[other].name());
    }
    if (machine.serves && servers > 1) violate("two servers have their turn at once");
    if (rows_[at].going_back()) return;
    if (stored_.hardware(static_cast<int>(machine.hardware)).paused())
      violate(rows_[at].name() + " begins on paused hardware");
    if (pace_grows() && ((all > 1 && !has_proof(std::nullopt)) || (same > 1 && !has_proof(machine.hardware))))
      violate(rows_[at].name() + " goes beside another before the image has run for ten minutes");

    const int64_t canaries = stored_.spec().canaries(), done = done_[machine.hardware];
    if (done < canaries && done + same > canaries) violate(rows_[at].name() + " begins before the canaries are done");
  }

  void judge_change(size_t at, const schema::RolloutNode& before, const schema::RolloutNode& row) {
    const Machine& machine = fleet_.machines()[at];
    if (row.order() == "reboot" && before.order() != "reboot") {
      if (machine.allocs > 0) violate(row.name() + " is to restart with work on it");
      const size_t servers = fleet_.servers().size();
      if (machine.serves && servers > 2 && fleet_.servers_up() - (machine.up ? 1 : 0) <= servers / 2)
        violate(row.name() + " is to restart, and the quorum needs it");
      if (servers > 2 && at == fleet_.leader()) violate(row.name() + " is to restart while it leads");
    }
    if (row.state() == before.state()) return;
    if (row.state() == "soaking" && machine.on_trial) violate(row.name() + " gets work during its trial");
    if (row.state() == "done") {
      ++done_[machine.hardware];
      if (!machine.runs_new || machine.fate == Fate::kBreaksJobs) violate(row.name() + " is done without a good image");
    }
    if (row.state() == "reverted" && machine.runs_new) violate(row.name() + " is reverted and runs the image");
    const bool went_back = row.lease().ends_with("/back");
    if (machine.evictions > (went_back ? 2 : 1) && machine.fate != Fate::kDrainSticks && row.state() != "skipped") {
      violate(std::format("the work of {} is moved {} times", row.name(), machine.evictions));
    }
  }

  void judge_the_end() {
    bool all_work = storm_ == 0;
    for (const Machine& machine : fleet_.machines()) all_work = all_work && machine.fate == Fate::kWorks;
    for (size_t at = 0; at < rows_.size(); ++at) {
      const Machine& machine = fleet_.machines()[at];
      result_.done += rows_[at].state() == "done" ? 1 : 0;
      if (machine.held || (machine.faulty && rows_[at].state() != "lost"))
        violate(rows_[at].name() + " stays ineligible");
      if (!rows_[at].order().empty() || rows_[at].state() == "pending")
        violate(rows_[at].name() + " has not had its turn");
      if (all_work && !machine.runs_new)
        violate(rows_[at].name() + " did not get the image, and nothing was in its way");
      if (stored_.status() == "reverted" && rows_[at].state() == "done")
        violate(rows_[at].name() + " was not taken back");
    }
  }

  const SeedOptions options_;
  SeededRng rng_;
  const size_t classes_;
  schema::Rollout stored_;
  std::vector<schema::RolloutNode> rows_;  // as stored
  ModelFleet fleet_;
  const uint64_t storm_;
  const bool has_late_crashes_ = std::ranges::contains(fleet_.machines(), Fate::kCrashesLate, &Machine::fate);
  std::vector<int64_t> done_;  // by hardware
  std::map<size_t, int64_t> in_rack_;
  std::set<size_t> touched_;  // that have an order, or are held
  std::set<size_t> lost_;  // since an operator last resumed
  std::optional<Rules> rules_;
  uint64_t term_ = 0;
  Rules::Now now_;
  SeedResult result_;
};

}  // namespace

SeedResult run_seed(const SeedOptions& options) { return Run(options).run(); }

}  // namespace steppe::rollout_sim
