#include "tests/cluster/seed_run.h"

#include <algorithm>
#include <format>

#include "init/base/assert.h"
#include "tests/cluster/endpoints.h"
#include "tests/cluster/faults.h"
#include "tests/cluster/judge.h"
#include "tests/cluster/operator.h"
#include "tests/cluster/users.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

constexpr size_t kUsers = 4;
constexpr Duration kMostToRest = 25min;
constexpr Duration kMostIdle = 7min;  // an evaluation that failed is tried again after up to six

}  // namespace

SeedReport run_seed(const World::Options& options) {
  const Linked linked(options.mutant);
  World world(options);
  Users users(world);
  Faults faults(world);
  Judge judge(world);
  Endpoints endpoints(world);
  size_t running = 0;
  const auto begin = [&](io::Task<void> task) {
    ++running;
    io::start_root(world.loop, std::move(task), [&running] { --running; });
  };
  begin(faults.rage());
  begin(faults.supervise());
  begin(judge.watch());
  if (options.services) begin(endpoints.watch());
  for (size_t i = 0; i < kUsers; ++i) begin(users.work());
  begin(users.doubt());
  const auto broken = [&] { return !world.violation.empty(); };
  world.loop.run_until(broken, 25s + std::chrono::seconds(world.rng.below(45)));

  world.storm = false;
  faults.heal();
  world.tell("the storm is over");
  const MonoTime calm = world.loop.now();
  MonoTime changed = calm;
  std::string unrest = "it has just begun";
  while (!broken() && !unrest.empty() && world.loop.now() < std::min(calm + kMostToRest, changed + kMostIdle)) {
    const uint64_t index = judge.newest_index();
    world.loop.run_until(broken, 500ms);
    if (judge.newest_index() != index) changed = world.loop.now();
    unrest = judge.unrest();
    if (unrest.empty() && options.services) unrest = endpoints.unrest();
  }
  if (!unrest.empty())
    world.violate(std::format("no rest {} s after all faults ended: {}", (world.loop.now() - calm) / 1s, unrest));
  if (!broken()) {
    size_t reading = 1;
    io::start_root(world.loop, users.read_all(), [&reading] { reading = 0; });
    world.loop.run_until([&] { return reading == 0; }, 5min);
    if (const std::string found = world.history.find_contradiction(); !found.empty()) world.violate(found);
  }
  // The model of a client, in which the last bugs are planted, knows nothing of restores.
  if (!broken() && options.mutant < Mutant::kClientForgetsAnAlloc) Operator(world, judge).work();
  world.note(world.loop.turns());
  SeedReport report{.violation = world.violation,
                    .story = world.story(),
                    .trace = world.trace,
                    .answered = world.answered,
                    .uncertain = world.uncertain,
                    .faults = world.faults,
                    .tasks = world.ground.begun(),
                    .seconds = static_cast<uint64_t>(world.loop.now().ns / 1'000'000'000),
                    .endpoints = endpoints.judged};
  faults.heal();
  faults.over = judge.over = endpoints.over = true;
  const bool ended = world.loop.run_until([&] { return running == 0; }, 10min);
  STEPPE_ASSERT(ended);
  return report;
}

}  // namespace steppe::cluster
