#include "tests/cluster/faults.h"

#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

}  // namespace

Faults::~Faults() {
  for (const auto& server : world_.servers) server->disk().on_operation = server->raft_disk().on_operation = {};
}

io::Task<void> Faults::rage() {
  for (const auto& server : world_.servers) {
    const auto count = [this, one = server.get()] {
      uint64_t& left = cut_in_[one->ip()];
      if (left == 0) return;
      --left;
      if (left != 0 || !one->up()) return;
      world_.tell(std::format("{} loses its power at a disk operation", one->ip()));
      one->end(End::kPowerCut);
    };
    server->disk().on_operation = server->raft_disk().on_operation = count;
  }
  // Machines are switched on in any order; some see each other late.
  const bool early = world_.rng.chance(1, 2);
  const bool at_once = world_.some_may_found() && world_.rng.chance(1, 2);
  if (at_once) part_founders();
  for (const auto& server : world_.servers) {
    if (world_.resting.contains(server.get())) continue;
    if (!server->up()) world_.boot(*server);
    if (at_once) continue;
    if (early && world_.rng.chance(1, 2)) cut_links();
    (void)co_await io::sleep_for(world_.loop, std::chrono::milliseconds(world_.rng.below(1500)), {});
  }
  for (const auto& node : world_.nodes) {
    if (!node->up()) world_.boot(*node);
  }
  if (!early) (void)co_await io::sleep_for(world_.loop, 5s, {});
  while (world_.storm && world_.violation.empty()) {
    (void)co_await io::sleep_for(world_.loop, std::chrono::milliseconds(50 + world_.rng.below(4000)), {});
    if (!world_.storm) break;
    ++world_.faults;
    if (world_.rng.chance(1, 6)) co_await operate();
    else strike();
  }
}

// Two halves that see one server each, and are far from each other and from it: both may want to found a cluster with it.
void Faults::part_founders() {
  world_.network.weather.latency = std::chrono::milliseconds(1 + world_.rng.below(60));
  std::vector<std::string> ips;
  for (const auto& server : world_.servers) {
    if (!world_.resting.contains(server.get())) ips.push_back(server->ip());
  }
  for (size_t i = ips.size(); i > 1; --i) std::swap(ips[i - 1], ips[world_.rng.below(i)]);
  world_.tell(std::format("{} stands between two halves from the start", ips.back()));
  ips.pop_back();
  for (size_t a = 0; a < ips.size() / 2; ++a) {
    for (size_t b = ips.size() / 2; b < ips.size(); ++b) {
      world_.network.cut(ips[a], ips[b]);
      world_.network.cut(ips[b], ips[a]);
    }
  }
}

void Faults::strike() {
  switch (world_.rng.below(12)) {
    case 0:
    case 1: arm_power_cut(); break;
    case 2: end_some(End::kPowerCut); break;
    case 3:
    case 4: end_some(End::kKilled); break;
    case 5:
    case 6:
    case 7: cut_links(); break;
    case 8:
    case 9:
      world_.tell("all links are whole");
      world_.network.heal();
      break;
    case 10: change_weather(); break;
    case 11: set_a_clock(); break;
    default: break;
  }
}

std::string Faults::any_machine() {
  const size_t at = world_.rng.below(world_.servers.size() + world_.nodes.size());
  return at < world_.servers.size() ? world_.servers[at]->ip() : world_.nodes[at - world_.servers.size()]->ip();
}

void Faults::arm_power_cut() {
  SimServer* server = world_.servers[world_.rng.below(world_.servers.size())].get();
  if (world_.rng.chance(1, 3) && world_.leader() != nullptr) server = world_.leader();
  cut_in_[server->ip()] = 1 + world_.rng.below(40);
}

void Faults::end_some(End how) {
  const size_t at = world_.rng.below(world_.servers.size() + world_.nodes.size());
  if (at >= world_.servers.size() && world_.options_.steady) how = End::kKilled;  // which ends no task
  const char* what = how == End::kKilled ? "is killed" : "loses its power";
  if (at < world_.servers.size()) {
    world_.tell(std::format("{} {}", world_.servers[at]->ip(), what));
    world_.servers[at]->end(how);
  } else {
    world_.tell(std::format("{} {}", world_.nodes[at - world_.servers.size()]->ip(), what));
    world_.nodes[at - world_.servers.size()]->end(how);
  }
}

void Faults::cut_links() {
  std::vector<std::string> all;
  all.reserve(world_.servers.size());
  for (const auto& server : world_.servers) all.push_back(server->ip());
  for (const auto& node : world_.nodes) all.push_back(node->ip());
  std::string one = any_machine();
  if (SimServer* leader = world_.leader(); leader != nullptr && world_.rng.chance(1, 3)) one = leader->ip();
  const uint64_t kind = world_.rng.below(5);
  std::map<std::string, bool> half;
  for (const std::string& ip : all) half[ip] = world_.rng.chance(1, 2);
  static constexpr const char* kKinds[] = {"is alone", "is not heard", "hears nobody", "stands between two halves",
                                           "has lost some links"};
  world_.tell(std::format("{} {}", one, kKinds[kind]));
  for (const std::string& a : all) {
    for (const std::string& b : all) {
      if (a == b) continue;
      bool cuts = false;
      if (kind == 0) cuts = a == one || b == one;
      else if (kind == 1) cuts = a == one;
      else if (kind == 2) cuts = b == one;
      else if (kind == 3) cuts = a != one && b != one && half[a] != half[b];
      else cuts = (a == one || b == one) && world_.rng.chance(1, 2);
      if (cuts) world_.network.cut(a, b);
    }
  }
}

void Faults::change_weather() {
  sim::Weather& weather = world_.network.weather;
  weather = {};
  if (world_.rng.chance(1, 3)) return;
  weather.latency = std::chrono::microseconds(100 + world_.rng.below(20'000));
  weather.jitter = std::chrono::microseconds(100 + world_.rng.below(30'000));
  weather.loss_per_million = static_cast<uint32_t>(world_.rng.below(100'000));
  if (world_.rng.chance(1, 2)) weather.resets_per_million = static_cast<uint32_t>(world_.rng.below(3'000));
  world_.tell(std::format("weather: {} us, {} lost and {} reset of a million", weather.latency / 1us,
                          weather.loss_per_million, weather.resets_per_million));
}

void Faults::set_a_clock() {
  const size_t at = world_.rng.below(world_.servers.size() + world_.nodes.size());
  const Duration ahead = std::chrono::seconds(static_cast<int64_t>(world_.rng.below(7200)) - 3600);
  const bool server = at < world_.servers.size();
  const size_t node = at - world_.servers.size();
  sim::MachineLoop& loop = server ? world_.servers[at]->loop() : world_.nodes[node]->loop();
  world_.tell(std::format("the clock of {} is {} s off", server ? world_.servers[at]->ip() : world_.nodes[node]->ip(),
                          ahead / 1s));
  loop.set_clock(ahead);
}

io::Task<void> Faults::operate() {
  SimServer* server = world_.servers[world_.rng.below(world_.servers.size())].get();
  switch (world_.rng.below(5)) {
    case 0:
      if (!server->up()) co_return;
      world_.tell(std::format("{} is restarted in order", server->ip()));
      co_await world_.restart(*server);
      break;
    case 1: co_await remove_server(); break;
    case 2: co_await change_spare(); break;
    default: {
      const World::Door door = world_.any_door();
      if (door.router == nullptr || !server->up()) co_return;
      schema::RaftPeerRequest request;
      request.set_id(server->replica().identity().id);
      world_.tell(std::format("{} is asked to lead", server->ip()));
      (void)co_await door.router->call<Method::kOperatorTransferLeadershipToPeer>(
          request, {.home = door.loop, .deadline = io::Deadline::in(*door.loop, 10s)});
    }
  }
}

io::Task<void> Faults::remove_server() {
  const World::Door door = world_.any_door();
  SimServer* server = world_.servers[world_.rng.below(world_.servers.size())].get();
  if (door.router == nullptr || !server->up() || !server->replica().identity().enrolled()) co_return;
  schema::RaftPeerRequest request;
  request.set_id(server->replica().identity().id);
  world_.tell(std::format("{} is removed by an operator", server->ip()));
  world_.removed.insert(request.id());
  auto done = co_await door.router->call<Method::kOperatorRaftRemovePeerByID>(
      request, {.home = door.loop, .deadline = io::Deadline::in(*door.loop, 15s)});
  if (done.ok()) world_.surely_removed.insert(request.id());
  world_.tell(done.ok() ? "the removal is done" : "the removal: " + done.error().message());
}

// The spare comes, or goes for good: its owner removes it and switches it off.
io::Task<void> Faults::change_spare() {
  SimServer& spare = *world_.servers.back();
  // With it, two sets of bootstrap_expect servers might have no server in common.
  if (world_.some_may_found() && !world_.founders_are_enrolled()) co_return;
  if (world_.resting.erase(&spare) != 0) {
    world_.autopilot_may_remove = true;
    world_.tell(std::format("{} comes as one more server", spare.ip()));
    if (!spare.up()) world_.boot(spare);
    co_return;
  }
}

io::Task<void> Faults::supervise() {
  while (!over && world_.violation.empty()) {
    (void)co_await io::sleep_for(world_.loop, std::chrono::milliseconds(200 + world_.rng.below(1500)), {});
    for (const auto& server : world_.servers) {
      if (server->up() && !server->failure.empty()) {
        const std::string id = server->replica().identity().id;
        const bool removed = server->failure.contains("was removed from its cluster") &&
                             (world_.removed.contains(id) || world_.autopilot_may_remove);
        const bool went_back = server->failure.contains("went back in time") && world_.disks_go_back;
        const std::string what = std::format("{} ends: {}", server->ip(), server->failure);
        if (removed || went_back) world_.tell(what);
        else world_.violate(what);
        server->end(End::kKilled);
      }
      const bool back = !server->up() && !world_.resting.contains(server.get()) && world_.rng.chance(1, 3);
      if (!back) continue;
      world_.tell(std::format("{} starts", server->ip()));
      world_.boot(*server);
    }
    for (const auto& node : world_.nodes) {
      if (node->up() || !world_.rng.chance(1, 3)) continue;
      world_.tell(std::format("{} starts", node->ip()));
      world_.boot(*node);
    }
  }
}

void Faults::heal() {
  world_.network.heal();
  world_.network.weather = {};
  for (auto& [ip, left] : cut_in_) left = 0;
  for (const auto& server : world_.servers) server->loop().set_clock({});
  for (const auto& node : world_.nodes) {
    node->loop().set_clock({});
    node->tasks_fail = false;
  }
}

}  // namespace steppe::cluster
