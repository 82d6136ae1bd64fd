#include "tests/cluster/data_seed.h"

#include <sched.h>
#include <sys/mount.h>

#include <filesystem>
#include <format>

#include "agent/client/client.h"
#include "init/base/assert.h"
#include "tests/cluster/data_owner.h"
#include "tests/cluster/faults.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

// Nodes report inode numbers, whose length changes the timing of their messages. So a seed repeats exactly only on a new
// file system. Without the right to mount one, it runs all the same.
class NewTemporaryFiles {
 public:
  NewTemporaryFiles()
      : is_mounted_(unshare(CLONE_NEWNS) == 0 && mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
                    mount("seed", path_.c_str(), "tmpfs", 0, nullptr) == 0) {}
  NewTemporaryFiles(const NewTemporaryFiles&) = delete;
  NewTemporaryFiles& operator=(const NewTemporaryFiles&) = delete;
  ~NewTemporaryFiles() {
    if (is_mounted_) umount2(path_.c_str(), MNT_DETACH);
  }

 private:
  const std::filesystem::path path_ = std::filesystem::temp_directory_path();
  const bool is_mounted_;
};

// Reboots the node, and checks that it starts nothing that has been replaced while it still waits for servers.
io::Task<void> reboot(World& world, SimNode& node) {
  if (world.leader() == nullptr) co_return;

  const uint64_t history = world.leader()->replica().snapshot().restored_index();
  std::vector<std::string> replaced;
  {
    const state::Snapshot snapshot = world.leader()->replica().snapshot();
    for (const auto& alloc : snapshot.allocs_by_node(*NodeId::parse(node.node_id()))) {
      if (alloc.terminal() && !alloc.decode(state::WithJob::kNo).next_allocation().empty())
        replaced.push_back(alloc.id().text());
    }
  }

  world.tell(node.ip() + " reboots");
  node.end(End::kPowerCut);
  for (int tenths = 0; tenths < 150; ++tenths) {
    (void)co_await io::sleep_for(world.loop, 100ms, {});
    if (world.leader() == nullptr || world.leader()->replica().snapshot().restored_index() != history) co_return;

    for (const std::string& id : replaced) {
      if (world.ground.running().contains(id)) world.violate(std::format("the replaced {:.8} runs after a reboot", id));
    }
  }
}

// The other faults are mostly over before a node counts as down.
io::Task<void> keep_nodes_away(World& world) {
  while (world.storm) {
    (void)co_await io::sleep_for(world.loop, std::chrono::seconds(world.rng.below(40)), {});
    if (!world.storm) co_return;

    SimNode& node = *world.nodes[world.rng.below(world.nodes.size())];
    const bool has_power = world.rng.chance(1, 2);
    world.tell(node.ip() + (has_power ? " is cut off for long" : " loses its power, and returns without a link"));
    if (!has_power) node.end(End::kPowerCut);

    for (int tenths = 0; tenths < 450 && world.storm; ++tenths) {
      for (const auto& server : world.servers) world.network.cut(node.ip(), server->ip());
      (void)co_await io::sleep_for(world.loop, 100ms, {});
    }
    world.network.heal();
    if (world.storm && world.rng.chance(1, 2)) co_await reboot(world, node);
  }
}

}  // namespace

SeedReport run_data_seed(World::Options options) {
  options.founders = options.seed % 4 == 0 ? 3 : 1;
  const NewTemporaryFiles files;
  Ledger ledger;
  TwinVolumes& twins = ledger.twins;
  twins.enable(options.seed);
  twins.shape = static_cast<TwinVolumes::Shape>(options.seed % 3);
  if (options.seed % 6 == 4) twins.shape = TwinVolumes::Shape::kWithOtherJob;
  const SimRestic restic(options.mutant);
  World world(options);
  twins.clock = [&world] { return world.loop.wall(); };
  Faults faults(world);
  io::Scope scope(world.loop);

  DataOwner::Site site{world.loop, world.rng, ledger};
  site.restic = &restic;
  site.leader = std::bind_front(&World::leader, &world);
  site.tell = ledger.tell = twins.tell = std::bind_front(&World::tell, &world);
  for (const auto& node : world.nodes) {
    node->keep_records_in(ledger);
    site.nodes.push_back(node.get());
  }
  DataOwner owner(std::move(site));

  faults.heal();
  scope.spawn(faults.supervise());
  const auto is_ready = [](const auto& node) { return node->client() != nullptr && node->client()->ready(); };
  world.loop.run_until([&] { return std::ranges::all_of(world.nodes, is_ready); }, 5min);
  world.loop.run_for(5s);
  std::string fault = owner.begin();

  // Half of the clusters keep their leader, so that more of what the owner asks for gets done.
  if (world.rng.chance(1, 2)) scope.spawn(faults.rage());
  scope.spawn(keep_nodes_away(world));
  if (fault.empty()) fault = owner.work_for(40s + std::chrono::seconds(world.rng.below(60)));

  world.storm = false;
  faults.heal();
  world.tell("the storm is over");
  if (fault.empty() && world.violation.empty()) fault = owner.finish();
  if (!fault.empty()) world.violate(fault);

  world.tell(std::format("the twin had {} copies, and changed its node {} times", twins.copies_seen(),
                         twins.changes_of_node()));
  SeedReport report{.violation = world.violation,
                    .story = world.story(),
                    .trace = world.trace,
                    .answered = ledger.records(),
                    .faults = world.faults,
                    .tasks = world.ground.begun()};
  faults.over = true;
  ledger.tell = twins.tell = {};
  bool ended = false;
  io::start_root(world.loop, scope.join(), [&ended] { ended = true; });
  world.loop.run_until([&] { return ended; }, 10min);
  STEPPE_ASSERT(ended);
  return report;
}

}  // namespace steppe::cluster
