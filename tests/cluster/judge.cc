#include "tests/cluster/judge.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/updates/stop_reason.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"

namespace steppe::cluster {
namespace {

using namespace std::chrono_literals;
using state::Order;

constexpr int64_t kNodeCpu = 3000;

std::string text(const state::AllocView& alloc) {
  return std::format("{} (version {} of the job made at {}, made at {}, changed at {}, {}, on {})", alloc.id().text(),
                     alloc.job().version(), alloc.job().create_index(), alloc.create_index(), alloc.modify_index(),
                     state::text(alloc.client_status()), alloc.node_id().text().substr(0, 8));
}

// Given up by the servers, whatever its client has told since.
bool was_lost(const state::AllocView& alloc) {
  return alloc.client_status() == state::ClientStatus::kLost ||
         alloc.decode(state::WithJob::kNo).desired_description() == model::kAllocLost.text;
}

// The same with what it came from.
std::string origin(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  const schema::Allocation all = alloc.decode(state::WithJob::kNo);
  std::string out = std::format("\n    {}, after {}, deployment {}{}", text(alloc), all.previous_allocation(),
                                all.deployment_id(), all.deployment_status().canary() ? ", canary" : "");
  if (const auto before = AllocId::parse(all.previous_allocation()); before.ok() && snapshot.alloc(*before))
    out += std::format(" ({}, wanted to {})", text(*snapshot.alloc(*before)),
                       state::text(snapshot.alloc(*before)->desired_status()));
  const auto id = EvalId::parse(all.eval_id());
  const auto eval = id.ok() ? snapshot.eval(*id) : std::nullopt;
  if (!eval) return out;
  const schema::Evaluation by = eval->decode();
  return out + std::format(", by an evaluation ({}) made at {} that saw {}", by.triggered_by(), by.create_index(),
                           by.snapshot_index());
}

}  // namespace

Judge::Judge(World& world) : world_(world) {
  world_.ground.given_up = [this](const std::string& id) {
    const auto alloc = newest_ ? newest_.alloc(*AllocId::parse(id)) : std::nullopt;
    // A lost allocation of a purged job is deleted before its node is back.
    return alloc ? was_lost(*alloc) : ran_on_down_node_.contains(id);
  };
  world_.ground.wanted = [this](const std::string& id) {
    const auto alloc = newest_ ? newest_.alloc(*AllocId::parse(id)) : std::nullopt;
    return alloc && !alloc->terminal();
  };
}

Judge::~Judge() { world_.ground.given_up = world_.ground.wanted = {}; }

io::Task<void> Judge::watch() {
  while (!over && world_.violation.empty()) {
    look_at_servers();
    if (!world_.ground.violation().empty()) world_.violate(world_.ground.violation());
    (void)co_await io::sleep_for(world_.loop, 50ms, {});
  }
}

void Judge::look_at_servers() {
  for (const auto& server : world_.servers) {
    if (!server->up() || !server->program()->begun) continue;
    server::Replica& replica = server->replica();
    const server::ServerIdentity& who = replica.identity();
    if (who.enrolled() && cluster_id_.empty()) cluster_id_ = who.cluster_id;
    if (who.enrolled() && who.cluster_id != cluster_id_)
      world_.violate(std::format("{} is in cluster {}, others are in {}", server->ip(), who.cluster_id, cluster_id_));
    const raft::EngineStatus engine = replica.metrics().engine;
    if (engine.role == raft::Role::kLeader) {
      const auto [known, first] = leaders_.emplace(engine.term, server->ip());
      if (first) world_.tell(std::format("{} leads in term {}", server->ip(), engine.term));
      if (known->second != server->ip())
        world_.violate(std::format("{} and {} lead in term {}", known->second, server->ip(), engine.term));
    }
    const state::Snapshot snapshot = replica.snapshot();
    if (snapshot.index() == 0) continue;
    const auto [known, first] = digests_.emplace(snapshot.index(), snapshot.digest());
    if (known->second != snapshot.digest())
      world_.violate(std::format("{} has another state at index {} than others", server->ip(), snapshot.index()));
    if (first && (!newest_ || snapshot.index() > newest_.index())) {
      look_at_nodes(snapshot);
      look_at_state(snapshot);
      newest_ = snapshot;
    }
  }
}

// A node that the servers have just heard of is not declared lost.
void Judge::look_at_nodes(const state::Snapshot& snapshot) {
  for (const auto& node : world_.nodes) {
    const auto view = snapshot.node(*NodeId::parse(node->node_id()));
    const bool is_down = view && view->status() == state::NodeStatus::kDown;
    bool& was_down = down_[node->node_id()];
    if (is_down && !was_down) {
      const Duration silent = world_.loop.now() - node->last_beat();
      world_.tell(std::format("{} is down for the servers, heard {} ms ago", node->ip(), silent / 1ms));
      if (silent < 9s) world_.violate(std::format("{} was heard {} ms ago and is down", node->ip(), silent / 1ms));
    }
    was_down = is_down;

    for (const auto& [alloc, process] : world_.ground.running()) {
      if (is_down && process.node == node->ip()) ran_on_down_node_.insert(alloc);
    }
  }
}

// Whatever the order of events: no alloc of a name beside another one, and no node holds more than it has.
void Judge::look_at_state(const state::Snapshot& snapshot) {
  std::map<std::string, std::string> named;
  std::map<std::pair<std::string, int64_t>, std::string> ports;
  std::map<std::string, int64_t> cpu;
  std::map<std::string, std::string> holders;
  snapshot.each_alloc({}, Order::kForward, [&](const state::AllocView& alloc) {
    // Lost is the servers' word; any other end was told by its client.
    if (alloc.client_terminal() && alloc.client_status() != state::ClientStatus::kLost)
      world_.ground.is_over(alloc.id().text());
    if (alloc.client_terminal()) return true;
    const std::string id = alloc.id().text();
    const std::string node = alloc.node_id().text();
    // One that was given up as lost, and is heard again, has lost its ports to others.
    const bool given_up = was_lost(alloc);
    const schema::AllocatedResources resources = alloc.decode_resources();
    for (const auto& port : resources.shared().ports()) {
      if (given_up) break;
      const auto [other, first] = ports.emplace(std::pair(node, port.value()), id);
      if (!first)
        world_.violate(std::format("port {} of node {} is given to{}{}", port.value(), node,
                                   origin(snapshot, *snapshot.alloc(*AllocId::parse(other->second))),
                                   origin(snapshot, alloc)));
    }
    // What one that stops still holds may be its successor's already.
    if (alloc.desired_status() != state::DesiredStatus::kRun) return true;
    cpu[node] += alloc.usage().cpu;
    holders[node] += std::format("\n    {} {}", alloc.name(), text(alloc));
    const bool everywhere = alloc.job().type() == state::JobType::kSystem;
    const auto [other, first] = named.emplace(alloc.name() + (everywhere ? node : ""), id);
    if (!first)
      world_.violate(std::format("{} is doubled:{}{}", alloc.name(),
                                 origin(snapshot, *snapshot.alloc(*AllocId::parse(other->second))),
                                 origin(snapshot, alloc)));
    return true;
  });
  for (const auto& [node, used] : cpu) {
    if (used > kNodeCpu)
      world_.violate(std::format("node {} is given {} MHz of {}:{}", node, used, kNodeCpu, holders[node]));
  }
}

std::string Judge::unrest() {
  if (std::string why = unrest_of_servers(); !why.empty()) return why;
  if (std::string why = unrest_of_nodes(); !why.empty()) return why;
  const state::Snapshot snapshot = world_.leader()->replica().snapshot();
  if (std::string why = unrest_of_work(snapshot); !why.empty()) return why;
  return unrest_on_the_ground(snapshot);
}

std::string Judge::unrest_of_nodes() {
  if (world_.leader() == nullptr) return "nobody leads";
  const state::Snapshot snapshot = world_.leader()->replica().snapshot();
  for (const auto& node : world_.nodes) {
    const auto view = snapshot.node(*NodeId::parse(node->node_id()));
    if (!view || !view->placeable())
      return std::format("{} is {}", node->ip(), view ? state::text(view->status()) : "unknown");
  }
  return {};
}

std::string Judge::unrest_of_servers() {
  SimServer* leader = world_.leader();
  if (leader == nullptr) return "nobody leads";
  const std::vector<server::ServerInfo> rows = server::stored_servers(leader->replica().snapshot());
  const raft::ConfState members = leader->replica().members();
  const uint64_t index = leader->replica().metrics().applied;
  size_t running = 0;
  for (const auto& server : world_.servers) {
    if (!server->up() && !world_.resting.contains(server.get())) return std::format("{} is off", server->ip());
    if (!server->up()) continue;
    ++running;
    const server::ServerIdentity& who = server->replica().identity();
    if (find_server(rows, who.id) == nullptr) return std::format("{} is no server of the cluster", server->ip());
    if (!std::ranges::contains(members.voters, who.raft_id)) return std::format("{} has no vote", server->ip());
    if (server->replica().metrics().applied != index) return std::format("{} is behind", server->ip());
    if (server->replica().snapshot().digest() != leader->replica().snapshot().digest())
      return std::format("{} has another state", server->ip());
  }
  for (const server::ServerInfo& row : rows) {
    if (world_.surely_removed.contains(row.id)) return std::format("{} was removed and is listed", row.name);
  }
  if (members.voters.size() != running || rows.size() != running)
    return std::format("{} servers run, {} are listed, {} vote", running, rows.size(), members.voters.size());
  return {};
}

std::string Judge::unrest_of_work(const state::Snapshot& snapshot) const {
  std::string why;
  snapshot.each_eval({}, Order::kForward, [&](const state::EvalView& eval) {
    if (eval.terminal()) return true;
    why = std::format("evaluation {} of {} is {} ({})", eval.id().text(), eval.job_id(), state::text(eval.status()),
                      eval.decode().triggered_by());
    return false;
  });
  snapshot.each_deployment({}, Order::kForward, [&](const state::DeploymentView& deployment) {
    if (state::terminal(deployment.status())) return true;
    why = std::format("deployment {} of {} is {}:", deployment.id().text(), deployment.job_id(),
                      state::text(deployment.status()));
    const schema::Deployment decoded = deployment.decode();
    for (const auto& [name, group] : decoded.task_groups())
      why += std::format(" {} of {} healthy, {} placed;", group.healthy_allocs(), group.desired_total(),
                         group.placed_allocs());
    snapshot.each_alloc({}, Order::kForward, [&](const state::AllocView& alloc) {
      if (alloc.job_id() == deployment.job_id())
        why += std::format("\n    {}, wanted to {}", text(alloc), state::text(alloc.desired_status()));
      return true;
    });
    return false;
  });
  snapshot.each_job({}, Order::kForward, [&](const state::JobView& job) {
    if (why.empty()) why = unrest_of_job(snapshot, job);
    return why.empty();
  });
  return why;
}

std::string Judge::unrest_of_job(const state::Snapshot& snapshot, const state::JobView& job) const {
  std::set<std::string> complete;
  size_t live = 0;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {
    if (alloc.client_status() == state::ClientStatus::kComplete && alloc.job().version() == job.version())
      complete.insert(alloc.name());
    if (alloc.terminal()) continue;
    ++live;
    if (alloc.client_status() != state::ClientStatus::kRunning)
      return std::format("alloc {} of {} is {}", alloc.id().text(), job.id(), state::text(alloc.client_status()));
  }
  const auto count = static_cast<size_t>(job.spec().decode().task_groups(0).count());
  size_t wanted = job.type() == state::JobType::kSystem ? world_.nodes.size() : count;
  if (job.stop()) wanted = 0;
  if (job.type() == state::JobType::kBatch && !job.stop()) wanted -= std::min(wanted, complete.size());
  // A failed deployment stops where it is.
  const auto deployment = snapshot.latest_deployment(job.ns(), job.id());
  if (deployment && deployment->status() == state::DeploymentStatus::kFailed && live < wanted) return {};
  if (live == wanted) return {};
  std::string why =
      std::format("version {} of {} has {} instances and wants {}", job.version(), job.id(), live, wanted);
  if (deployment)
    why += std::format("; deployment {} is {}", deployment->id().text(), state::text(deployment->status()));
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.ns(), job.id(), state::Incarnation::kCurrent)) {
    if (alloc.desired_status() != state::DesiredStatus::kRun) continue;
    const schema::Allocation all = alloc.decode(state::WithJob::kNo);
    why += std::format("{}, next {}, follow-up {}", origin(snapshot, alloc), all.next_allocation(),
                       all.followup_eval_id());
    for (const auto& [name, task] : all.task_states()) why += std::format(", {} ended at {}", name, task.finished_at());
  }
  return why;
}

std::string Judge::unrest_on_the_ground(const state::Snapshot& snapshot) const {
  for (const auto& [id, process] : world_.ground.running()) {
    const auto alloc = snapshot.alloc(*AllocId::parse(id));
    if (!alloc || alloc->terminal()) return std::format("alloc {} runs on {} and should not", id, process.node);
  }
  std::string why;
  snapshot.each_alloc({}, Order::kForward, [&](const state::AllocView& alloc) {
    const std::string id = alloc.id().text();
    if (!alloc.terminal() && !world_.ground.running().contains(id))
      why =
          std::format("alloc {} of {} is {} and does not run", id, alloc.job_id(), state::text(alloc.client_status()));
    return why.empty();
  });
  return why;
}

}  // namespace steppe::cluster
