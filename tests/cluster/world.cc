#include "tests/cluster/world.h"

#include <algorithm>
#include <cstdio>
#include <format>

namespace steppe::cluster {
namespace {

constexpr size_t kStory = 30;

}  // namespace

World::World(const Options& options) : options_(options), rng(options.seed), loop(rng), network(loop) {
  const size_t drawn = rng.chance(1, 5) ? 5 : 3;
  const size_t founders = options.founders == 0 ? drawn : options.founders;
  for (size_t i = 1; i <= founders + 1; ++i) {
    const std::string ip = std::format("10.0.0.{}", i);
    if (i <= founders) founders_.push_back(ip);
    servers.push_back(std::make_unique<SimServer>(loop, rng, network, ip));
    plant_in_disks(options.mutant, *servers.back());
  }
  // Five that each wait for any three others.
  expects_ = founders == 5 && rng.chance(1, 2) ? 3 : static_cast<int64_t>(founders);
  draw_join_graph();
  autopilot_may_remove = founders > 3;
  small_logs_ = rng.chance(1, 2);
  resting.insert(servers.back().get());
  const size_t clients = 2 + rng.below(3);
  for (size_t i = 1; i <= clients; ++i) {
    nodes.push_back(std::make_unique<SimNode>(loop, rng, network, ground, std::format("10.0.1.{}", i), options.mutant));
    nodes.back()->has_services = options.steady;
  }
}

// All name all; or a random tree whose edges point either way, with bootstrap_expect on all servers or on one.
void World::draw_join_graph() {
  configs_[servers.back()->ip()] = {.expects = 0, .join = founders_};
  const bool complete = rng.chance(1, 3);
  const bool on_one = !complete && rng.chance(1, 3);
  const size_t one = rng.below(founders_.size());
  for (size_t i = 0; i < founders_.size(); ++i) {
    configs_[founders_[i]].expects = on_one && i != one ? 0 : expects_;
    if (complete) configs_[founders_[i]].join = founders_;
    if (complete || i == 0) continue;
    const size_t other = rng.below(i);
    if (rng.chance(2, 3)) configs_[founders_[i]].join.push_back(founders_[other]);
    else configs_[founders_[other]].join.push_back(founders_[i]);
  }
}

bool World::founders_are_enrolled() const {
  return std::all_of(servers.begin(), servers.begin() + std::ssize(founders_),
                     [](const auto& server) { return server->up() && server->replica().enrolled(); });
}

SimServer& World::add_server(JoinConfig config) {
  servers.push_back(std::make_unique<SimServer>(loop, rng, network, std::format("10.0.0.{}", servers.size() + 1)));
  configure(*servers.back(), std::move(config));
  autopilot_may_remove = true;
  return *servers.back();
}

World::~World() {
  network.heal();
  nodes.clear();
  servers.clear();
}

void World::note(uint64_t number) {
  for (int i = 0; i < 8; ++i) trace = (trace ^ (number >> (8 * i) & 0xff)) * 0x100000001b3;
}

void World::tell(const std::string& what) {
  for (const char c : what) trace = (trace ^ static_cast<uint8_t>(c)) * 0x100000001b3;
  note(static_cast<uint64_t>(loop.now().ns));
  const double seconds = static_cast<double>(loop.now().ns) / 1e9 - 1;
  story_.push_back(std::format("{:8.3f}  {}", seconds, what));
  if (story_.size() > kStory) story_.pop_front();
  if (options_.trace) std::fprintf(stderr, "---- %s\n", story_.back().c_str());
}

void World::violate(const std::string& what) {
  if (!violation.empty()) return;
  violation = what;
  tell("VIOLATION " + what);
}

std::string World::story() const {
  std::string out;
  for (const std::string& line : story_) out += line + "\n";
  return out;
}

void World::boot(SimServer& server) {
  const JoinConfig& config = configs_.at(server.ip());
  SimServer::Options options{
      .expects = config.expects, .join = config.join, .trace = options_.trace, .seams = plant(options_.mutant)};
  const auto planted = std::move(options.seams.settings);
  options.seams.settings = [planted, small = small_logs_](server::Settings& settings) {
    settings.raft.max_entry = {128 << 10};
    settings.raft.segment = {192 << 10};
    if (small) {
      settings.raft.snapshot_entries = 60;
      settings.raft.keep_entries = 10;
    }
    if (planted) planted(settings);
    else
      settings.heartbeats.after_election =
          std::chrono::seconds(30);  // more than any TTL: else no node is ever down here
  };
  server.boot(options);
}

io::Task<void> World::restart(SimServer& server) {
  resting.insert(&server);  // nobody else starts it meanwhile
  co_await server.leave();
  resting.erase(&server);
  if (!server.up()) boot(server);
}

SimServer* World::leader() {
  for (const auto& server : servers) {
    if (server->up() && server->replica().leading()) return server.get();
  }
  return nullptr;
}

namespace {

template <class Machine>
World::Door door_to(Machine& machine) {
  auto program = machine.program();
  return {program, program->router.get(), &program->loop, machine.ip(),
          [&machine, own = program.get()] { return machine.program().get() == own; }};
}

}  // namespace

World::Door World::door_of(SimServer& server) { return door_to(server); }

World::Door World::any_door() {
  const size_t all = servers.size() + nodes.size();
  for (size_t tries = 0; tries < 8; ++tries) {
    const size_t at = rng.below(all);
    if (at < servers.size() && servers[at]->up()) return door_to(*servers[at]);
    if (at >= servers.size() && nodes[at - servers.size()]->up()) return door_to(*nodes[at - servers.size()]);
  }
  return {};
}

}  // namespace steppe::cluster
