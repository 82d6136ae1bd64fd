// The product's own servers, drainer and machines' followers keep jobs' `migrate` limits while the pace grows.
// STEPPE_RACK_SEEDS gives the number of seeds, and STEPPE_RACK_FIRST_SEED the first.
#include <gmock/gmock.h>

#include <cstdlib>
#include <format>

#include "init/base/text.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim::migrate_seeds_test {

using namespace std::chrono_literals;

constexpr size_t kMachines = 30;
// The judge looks once a second, so it takes an instance for healthy a little earlier than the servers do.
constexpr Duration kMinHealthyTime = 10s, kJudgedHealthyAfter = 7s;

struct Service {
  std::string name;
  size_t count = 0, max_parallel = 1;
  size_t crashed = 0;  // instances that a crash has taken, until the service is whole again
};

// A seed draws the classes of hardware, how full the cluster is, the jobs' limits, lost leaders and a late crash.
class MigrateRun {
 public:
  // The jobs are registered with a limit that is greater by `planted_excess` than the one that is judged.
  explicit MigrateRun(uint64_t seed, size_t planted_excess = 0) : rack_(seed, kMachines), rng_(seed) {
    const uint64_t classes = 1 + rng_.below(3);
    for (const auto& machine : rack_.machines) {
      machine->product = std::format("model-{}", rng_.below(classes));
      machine->follower->look_again();
    }

    // The job "spread" has one instance on each machine but the spare ones. With none of those, the cluster is full.
    const size_t spare = std::array<size_t, 4>{0, 1, 2, 8}[rng_.below(4)];
    services_ = {{"spread", kMachines - spare, 1 + rng_.below(2)}, {"web", 12, 1 + rng_.below(2)}};
    for (const Service& service : services_) run_service(service, planted_excess);
    rack_.may_stay.insert("spread");
    count_healthy();
    rack_.servers.loop.run_for(kMinHealthyTime);
    if (rng_.chance(1, 2)) crash_when_done_ = 4 + static_cast<int64_t>(rng_.below(20));
  }

  // Returns the first violation, or "".
  std::string run() {
    if (!rack_.publish(make_image({})).ok() || !rack_.start().ok()) return "the rollout does not begin";
    const bool has_ended = rack_.run_until([this](const schema::RolloutReply& now) {
      judge(now);
      cause_mishaps(now);
      return !violation_.empty() || now.rollout().status() != "running";
    });
    if (!violation_.empty()) return violation_;

    const schema::Rollout rollout = rack_.status().rollout();
    int64_t failures = 0;
    for (const schema::RolloutHardware& hardware : rollout.hardware()) failures += hardware.failures();
    if (failures > (has_crashed_ ? 1 : 0)) return "a sound machine has failed: " + rollout.status_description();

    const bool is_stopped_by_crash =
        failures == 1 && (rollout.status() == "paused" || rollout.status_description().contains("it has crashed"));
    if (!has_ended || (rollout.status() != "complete" && !is_stopped_by_crash))
      return std::format("the rollout is {}: {}", rollout.status(), rollout.status_description());
    return rack_.ground.violation();
  }

  int64_t most_turns() const { return most_turns_; }

 private:
  void run_service(const Service& service, size_t planted_excess) {
    schema::Job job = job_of(service.name, "service", static_cast<int64_t>(service.count));
    schema::TaskGroup& group = *job.mutable_task_groups(0);
    group.mutable_update()->set_max_parallel(0);
    group.mutable_migrate()->set_max_parallel(static_cast<int64_t>(service.max_parallel + planted_excess));
    group.mutable_migrate()->set_min_healthy_time(kMinHealthyTime.count());
    if (service.name == "spread") {
      job.add_constraints()->set_operand("distinct_hosts");
      job.mutable_constraints(0)->set_r_target("true");
    }
    rack_.run_job(job, service.count);
  }

  // By job.
  std::map<std::string, size_t> count_healthy() {
    const MonoTime now = rack_.servers.loop.now();
    std::erase_if(started_, [this](const auto& one) { return !rack_.ground.running().contains(one.first); });

    std::map<std::string, size_t> healthy;
    for (const auto& [alloc, process] : rack_.ground.running()) {
      if (now - started_.try_emplace(alloc, now).first->second >= kJudgedHealthyAfter) ++healthy[process.job];
    }
    return healthy;
  }

  void judge(const schema::RolloutReply& now) {
    const auto has_turn = [](const schema::RolloutNode& node) {
      return node.state() != "pending" && !node.order().empty();
    };
    most_turns_ = std::max(most_turns_, std::ranges::count_if(now.nodes(), has_turn));

    std::map<std::string, size_t> all_healthy = count_healthy();
    for (Service& service : services_) {
      const size_t healthy = all_healthy[service.name];
      if (healthy >= service.count) service.crashed = 0;
      if (healthy + service.max_parallel + service.crashed < service.count)
        violation_ = std::format("{} has {} of {} healthy, with a limit of {}", service.name, healthy, service.count,
                                 service.max_parallel);
    }
    for (const schema::RolloutNode& node : now.nodes()) {
      if (!violation_.empty() && has_turn(node)) violation_ += std::format("; {} is {}", node.name(), node.state());
    }
  }

  void cause_mishaps(const schema::RolloutReply& now) {
    if (rng_.chance(1, 400)) restart_leader();

    const auto done = std::ranges::find(now.nodes(), "done", &schema::RolloutNode::state);
    const int64_t all_done = std::ranges::count(now.nodes(), "done", &schema::RolloutNode::state);
    if (has_crashed_ || all_done != crash_when_done_) return;
    for (const auto& machine : rack_.machines) {
      if (machine->node.node_id() == done->node_id()) crash(*machine);
    }
  }

  // Only the server ends, so that its machine's tasks go on.
  void restart_leader() {
    for (const auto& machine : rack_.machines) {
      cluster::SimServer* server = machine->server;
      if (server == nullptr || !server->up() || !server->replica().leading()) continue;
      server->end(cluster::End::kPowerCut);
      rack_.servers.loop.run_for(1s);
      if (!server->up()) server->boot(rack_.options_of(*server));
      return;
    }
  }

  void crash(RackMachine& machine) {
    for (const auto& [alloc, process] : rack_.ground.running()) {
      if (process.node == machine.node.ip()) ++std::ranges::find(services_, process.job, &Service::name)->crashed;
    }
    machine.crash = "kernel panic";
    machine.power_off(cluster::End::kPowerCut, 20s);
    has_crashed_ = true;
  }

  Rack rack_;
  SeededRng rng_;
  std::vector<Service> services_;
  std::map<std::string, MonoTime> started_;  // by allocation
  std::optional<int64_t> crash_when_done_;
  bool has_crashed_ = false;
  int64_t most_turns_ = 0;
  std::string violation_;
};

uint64_t number_in(const char* variable) {
  const char* text = std::getenv(variable);
  return text == nullptr ? 1 : parse_uint(text).value_or(1);
}

TEST(MigrateSeeds, JobsKeepTheirLimitsWhileMachinesGoTogether) {
  const uint64_t first = number_in("STEPPE_RACK_FIRST_SEED");
  int64_t most_turns = 0;
  for (uint64_t seed = first; seed < first + number_in("STEPPE_RACK_SEEDS") && !HasFailure(); ++seed) {
    SCOPED_TRACE(std::format("seed {}", seed));
    MigrateRun run(seed);
    EXPECT_EQ(run.run(), "");
    most_turns = std::max(most_turns, run.most_turns());
  }
  EXPECT_GT(most_turns, 1);
}

TEST(MigrateSeeds, FindALimitThatIsNotKept) {
  EXPECT_THAT(MigrateRun(1, 2).run(), testing::HasSubstr("with a limit of"));
}

}  // namespace steppe::rollout_sim::migrate_seeds_test
