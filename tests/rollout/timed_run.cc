#include "tests/rollout/timed_run.h"

#include <algorithm>
#include <format>
#include <vector>

#include "agent/os/rollout/pace.h"
#include "agent/os/rollout/rules.h"
#include "agent/os/rollout/spec.h"
#include "init/base/assert.h"
#include "init/base/rng.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using rollout::Act;
using rollout::Sight;

constexpr size_t kTimedServers = 3, kInstancesOfAMachine = 3, kInstancesOfAService = 10;
constexpr MonoTime kNotYet{INT64_MAX / 2};

// Each machine's course is a few points in time.
class TimedFleet final : public rollout::Fleet {
 public:
  explicit TimedFleet(const TimedOptions& options)
      : options_(options),
        machines_(options.machines),
        service_free_at_(options.machines * kInstancesOfAMachine / kInstancesOfAService) {}

  Sight look(const rollout::Member& member) override {
    const auto at = static_cast<size_t>(member.row.position() - 1);
    const Course& machine = machines_[at];
    const MonoTime crash = options_.crashes_after ? machine.up_at + *options_.crashes_after : kNotYet;
    const bool runs_new = now >= machine.up_at, is_back_from_crash = now >= crash + 30s;

    report_.set_lease(member.row.lease());
    report_.set_fetched(now >= machine.fetched_at);
    report_.set_digest(runs_new ? "new" : "old");
    report_.set_next(now >= machine.staged_at ? "new" : "old");
    report_.set_trial(runs_new && now < machine.up_at + 60s);
    report_.set_crash(is_back_from_crash ? "kernel panic" : "");
    report_.set_boot_id(std::to_string(int{runs_new} + int{is_back_from_crash}));

    Sight sight{.exists = true, .ready = true, .held = machine.is_held, .report = &report_};
    sight.draining = machine.is_held && now < machine.empty_at;
    sight.empty = machine.is_held && !sight.draining;
    if (at + kTimedServers >= machines_.size())
      sight.seat = at + 1 == machines_.size() ? Sight::Seat::kLeader : Sight::Seat::kFollower;
    return sight;
  }
  rollout::Gates gates(const rollout::Member&) override { return {}; }
  void before_drain(schema::RolloutNode&) override {}
  void before_soak(schema::RolloutNode&) override {}
  std::string drain_waits_for(const rollout::Member&) override { return {}; }

  void carry_out(Act act) {
    Course& machine = machines_[act.member];
    if (act.kind == Act::Kind::kRelease) machine.is_held = false;
    if (act.kind != Act::Kind::kDrain || std::exchange(machine.is_held, true)) return;

    for (size_t i = 0; i < kInstancesOfAMachine; ++i) {
      MonoTime& free_at = service_free_at_[rng_.below(service_free_at_.size())];
      free_at = std::max(free_at, now) + 15s;
      machine.empty_at = std::max(machine.empty_at, free_at);
    }
  }

  void take_order(size_t at, const std::string& order) {
    Course& machine = machines_[at];
    if (order == "fetch") machine.fetched_at = std::min(machine.fetched_at, now + 20s);
    if (order == "stage") machine.staged_at = std::min(machine.staged_at, std::max(now, machine.fetched_at + 5s) + 1s);
    if (order == "reboot") machine.up_at = std::min(machine.up_at, now + 30s);
  }

  int64_t reached() const {
    return std::ranges::count_if(machines_, [](const Course& one) { return one.up_at != kNotYet; });
  }

  MonoTime now;

 private:
  struct Course {
    MonoTime fetched_at = kNotYet, staged_at = kNotYet, up_at = kNotYet;
    MonoTime empty_at;
    bool is_held = false;
  };

  const TimedOptions options_;
  std::vector<Course> machines_;
  std::vector<MonoTime> service_free_at_;
  SeededRng rng_{1};
  schema::MachineReport report_;
};

int64_t turns_of(const schema::Rollout& rollout) {
  int64_t turns = 0;
  for (const char* state : {"leased", "draining", "staged", "rebooting", "trial", "soaking"})
    turns += rollout.nodes().contains(state) ? rollout.nodes().at(state) : 0;
  return turns;
}

}  // namespace

TimedResult run_timed(const TimedOptions& options) {
  schema::Rollout rollout;
  rollout.set_id("rollout");
  rollout.set_digest("new");
  rollout.set_status("running");
  rollout.mutable_spec()->set_max_unavailable(options.max_unavailable);
  STEPPE_ASSERT(rollout::complete_limits(*rollout.mutable_spec()).ok());
  for (int i = 0; i < 4; ++i) rollout.add_hardware()->set_name(std::format("class-{}", i));

  std::vector<schema::RolloutNode> rows(options.machines);
  for (size_t at = 0; at < rows.size(); ++at) {
    rows[at].set_position(static_cast<int64_t>(at + 1));
    rows[at].set_hardware(std::format("class-{}", at + kTimedServers + 1 == rows.size() ? 3 : at % 3));
    rows[at].set_state("pending");
  }

  TimedResult result{.expected = rollout::time_left(rollout, rows, kTimedServers, {})};
  TimedFleet fleet(options);
  rollout::Rules rules(std::move(rollout), std::move(rows), {});
  while (rules.rollout().status() == "running" || turns_of(rules.rollout()) > 0) {
    const rollout::Step step = rules.step(fleet, {.mono = fleet.now});
    for (const Act act : step.acts) fleet.carry_out(act);
    for (const size_t at : step.members) fleet.take_order(at, rules.members()[at].row.order());
    result.most_at_once = std::max(result.most_at_once, turns_of(rules.rollout()));

    // The leader takes its next step as soon as it has stored one.
    fleet.now = fleet.now + (step.members.empty() ? 500ms : 20ms);
  }

  result.took = fleet.now - MonoTime();
  result.reached = fleet.reached();
  return result;
}

}  // namespace steppe::rollout_sim
