#include "tests/cluster/operator.h"

#include <algorithm>
#include <format>

#include "agent/client/client.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "tests/cluster/users.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLongestElection = 10s;

io::Task<void> say_rejoin(client::Client& client) { (void)co_await client.rejoin(); }

}  // namespace

void Operator::work() {
  led_ = world_.loop.now();
  if (!run_everywhere("before")) return;
  const endpoint::Outcome<std::string> snapshot = world_.leader()->save_snapshot();
  if (!snapshot.ok()) return world_.violate("no snapshot is saved: " + snapshot.error().message());
  constexpr void (Operator::* kActions[])() = {
      &Operator::reinstall,   &Operator::replace, &Operator::replace_hastily,
      &Operator::force_leave, &Operator::move,    &Operator::start_from_old_copy,
      &Operator::isolate};
  for (uint64_t left = 1 + world_.rng.below(2); left > 0 && fine(); --left) {
    write_marker();
    ++world_.faults;
    if (fine()) (this->*kActions[world_.rng.below(std::size(kActions))])();
    settle();
  }
  if (!fine() || !world_.rng.chance(1, 2) || !run_everywhere("unsaved")) return;
  // From here on the history is rewritten on purpose.
  judge_.over = true;
  markers_.clear();
  if (world_.rng.chance(1, 3)) restore(*snapshot);
  else rebuild(world_.rng.chance(1, 2) ? *snapshot : "");
  if (fine() && run_everywhere("after"))
    wait_until("the tasks that the servers do not know are stopped", 60s, [&] { return instances("unsaved") == 0; });
}

// One after the other, each as soon as the one before has its vote.
void Operator::reinstall() {
  std::vector<SimServer*> servers = running();
  // With an even number, autopilot removes a dead server, and nobody invites it back.
  const bool keeps_config = servers.size() % 2 == 1 && world_.rng.chance(1, 2);
  servers.resize(3);
  for (SimServer* server : servers) {
    switch_off(*server);
    server->wipe();
    world_.tell(std::format("{} is installed anew", server->ip()));
    world_.configure(*server, keeps_config ? World::JoinConfig{.expects = 3, .join = {}} : config_of_newcomer());
    pause(0s, 15s);
    switch_on(*server);
    if (!wait_until(server->ip() + " has its vote", 90s, [&] { return votes(*server); })) return;
  }
}

// A new machine comes, and an old one goes for good once that votes.
void Operator::replace() {
  std::vector<SimServer*> old = running();
  old.resize(3);
  for (SimServer* server : old) {
    SimServer& newcomer = world_.add_server(config_of_newcomer());
    switch_on(newcomer);
    if (!wait_until(newcomer.ip() + " has its vote", 60s, [&] { return votes(newcomer); })) return;
    switch_off(*server);
    pause(16s, 25s);
  }
  for (SimServer* server : old) force_out(*server);
}

// Nothing is waited for, which may cost the quorum. Then the old machines are switched on again.
void Operator::replace_hastily() {
  careful_ = false;
  std::vector<SimServer*> old = running();
  old.resize(2);
  for (SimServer* server : old) {
    switch_on(world_.add_server(config_of_newcomer()));
    pause(0s, 14s);
    switch_off(*server);
    pause(0s, 14s);
  }
  for (SimServer* server : old) switch_on(*server);
  settle();
  wait_until("all nodes are ready again", 90s, [&] { return judge_.unrest_of_nodes().empty(); });
  careful_ = true;
}

void Operator::force_leave() {
  SimServer& server = *running().front();
  world_.removed.insert(server.replica().identity().id);
  switch_off(server);
  pause(6s, 20s);
  force_out(server);
  force_out(server);
  switch_on(server);
}

void Operator::start_from_old_copy() {
  SimServer& server = *running().front();
  SimServer copy(world_.loop, world_.rng, world_.network, "");
  switch_off(server);
  copy.copy_disks_from(server);
  switch_on(server);
  write_marker();
  settle();
  switch_off(server);
  world_.disks_go_back = true;
  world_.tell(std::format("{} gets an old copy of its disks", server.ip()));
  server.copy_disks_from(copy);
  pause(0s, 5s);
  switch_on(server);
  write_marker();
}

void Operator::move() {
  SimServer& server = *running().front();
  switch_off(server);
  const std::string before = server.ip();
  server.move(std::format("10.0.{}{}", 2 + world_.faults % 200, before.substr(before.rfind('.'))));
  world_.tell(std::format("{} is {} now", before, server.ip()));
  world_.configure(server, config_of_newcomer());
  switch_on(server);
}

// The server of a node loses the other servers. The node reaches all of them.
void Operator::isolate() {
  const std::vector<connections::ConnectionPtr> held = world_.nodes.front()->program()->conn_pool->servers();
  if (held.empty()) return;
  const std::string ip = held.front()->address.substr(0, held.front()->address.find(':'));
  world_.tell(std::format("{} is cut off from the other servers", ip));
  for (SimServer* other : running()) {
    if (other->ip() != ip) world_.network.cut_both(ip, other->ip());
  }
  pause(45s, 50s);
  world_.network.heal();
}

void Operator::restore(const std::string& snapshot) {
  world_.tell("an older snapshot is restored");
  if (!wait_until("a leader", 30s, [&] { return world_.leader() != nullptr; })) return;
  const endpoint::Outcome<> done = world_.leader()->restore_snapshot(snapshot);
  if (!done.ok()) world_.violate("the snapshot is not restored: " + done.error().message());
}

// All servers lose their disks. Without a snapshot the nodes are told to rejoin.
void Operator::rebuild(const std::string& snapshot) {
  careful_ = false;
  const std::vector<SimServer*> servers = running();
  world_.tell("all servers are installed anew");
  for (SimServer* server : servers) switch_off(*server);
  for (SimServer* server : servers) {
    server->wipe();
    world_.configure(*server, {.expects = std::ssize(servers), .join = {servers.front()->ip()}});
    switch_on(*server);
  }
  const auto all_registered = [&] {
    return world_.leader() != nullptr && world_.leader()->replica().snapshot().node_count() == world_.nodes.size();
  };
  if (!wait_until("the nodes have found the new servers", 120s, all_registered)) return;
  pause(5s, 10s);
  if (instances("before") != world_.nodes.size())
    return world_.violate("tasks were stopped when the servers were rebuilt");
  if (!snapshot.empty()) return restore(snapshot);
  for (const auto& node : world_.nodes) io::start_root(node->loop(), say_rejoin(*node->client()), [] {});
}

bool Operator::wait_until(const std::string& what, Duration limit, const std::function<bool()>& done) {
  const MonoTime end = world_.loop.now() + limit;
  while (fine() && !done()) {
    if (world_.loop.now() >= end) world_.violate(std::format("not within {} s: {}", limit / 1s, what));
    world_.loop.run_for(250ms);
    check_rules();
  }
  return fine();
}

void Operator::pause(Duration least, Duration most) {
  const MonoTime end = world_.loop.now() + least + 1ms * static_cast<int64_t>(world_.rng.below((most - least) / 1ms));
  wait_until("a pause", most + 1s, [&] { return world_.loop.now() >= end; });
}

void Operator::check_rules() {
  SimServer* leader = world_.leader();
  if (leader != nullptr || !careful_) led_ = world_.loop.now();
  if (world_.loop.now() - led_ > kLongestElection) world_.violate("an operator who was careful has lost the leader");
  if (leader == nullptr) return;
  const state::Snapshot state = leader->replica().snapshot();
  for (const auto& node : world_.nodes) {
    const auto row = state.node(*NodeId::parse(node->node_id()));
    if (careful_ && row && row->status() == state::NodeStatus::kDown)
      world_.violate(std::format("{} reaches a healthy majority and is down", node->ip()));
  }
}

void Operator::settle() {
  std::string unrest;
  const MonoTime end = world_.loop.now() + 3min;
  wait_until("rest", 4min, [&] { return (unrest = judge_.unrest_of_servers()).empty() || world_.loop.now() > end; });
  if (!unrest.empty()) return world_.violate("no rest after an operator's work: " + unrest);
  if (!fine()) return;
  for (const std::string& marker : markers_) {
    if (!world_.leader()->replica().snapshot().job("default", marker)) world_.violate(marker + " is lost");
  }
}

void Operator::write_marker() {
  const std::string id = std::format("marker-{}", markers_.size());
  const auto written = [&] {
    return world_.leader() != nullptr && world_.leader()->call<endpoint::Method::kJobRegister>(small_job(id)).ok();
  };
  if (wait_until("a job is registered", 30s, written)) markers_.push_back(id);
}

size_t Operator::instances(const std::string& job) const {
  return std::ranges::count_if(world_.ground.running(), [&](const auto& entry) { return entry.second.job == job; });
}

bool Operator::run_everywhere(const std::string& job) {
  schema::JobRegisterRequest request;
  *request.mutable_job() = simulated_job("every", 0);
  request.mutable_job()->set_id(job);
  request.mutable_job()->set_name(job);
  request.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->mutable_resources()->set_cpu(50);
  const auto written = [&] {
    return world_.leader() != nullptr && world_.leader()->call<endpoint::Method::kJobRegister>(request).ok();
  };
  const auto runs = [&] { return instances(job) == world_.nodes.size() && world_.leader() != nullptr; };
  return wait_until("a job is registered", 30s, written) &&
         wait_until(std::format("every node runs the job \"{}\"", job), 60s, runs);
}

bool Operator::votes(SimServer& server) {
  return server.up() && server.replica().enrolled() && world_.leader() != nullptr &&
         std::ranges::contains(world_.leader()->replica().members().voters, server.replica().identity().raft_id) &&
         server.replica().metrics().engine.voter;
}

std::vector<SimServer*> Operator::running() {
  std::vector<SimServer*> out;
  for (const auto& server : world_.servers) {
    if (server->up()) out.push_back(server.get());
  }
  for (size_t i = out.size(); i > 1; --i) std::swap(out[i - 1], out[world_.rng.below(i)]);
  return out;
}

World::JoinConfig Operator::config_of_newcomer() {
  return {.expects = world_.rng.chance(1, 2) ? 3 : 0, .join = {running().front()->ip()}};
}

void Operator::switch_off(SimServer& server) {
  world_.tell(std::format("{} is switched off", server.ip()));
  world_.resting.insert(&server);
  server.end(world_.rng.chance(1, 2) ? End::kKilled : End::kPowerCut);
}

void Operator::switch_on(SimServer& server) {
  world_.tell(std::format("{} is switched on", server.ip()));
  world_.resting.erase(&server);
  world_.boot(server);
}

void Operator::force_out(SimServer& server) {
  schema::ServerForceLeaveRequest request;
  request.set_node("server-" + server.ip().substr(server.ip().rfind('.') + 1));
  world_.tell(std::format("{} is forced to leave", server.ip()));
  wait_until("force-leave succeeds", 30s, [&] {
    return world_.leader() != nullptr && world_.leader()->call<endpoint::Method::kServerForceLeave>(request).ok();
  });
}

}  // namespace steppe::cluster
