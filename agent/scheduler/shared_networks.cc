#include "agent/scheduler/shared_networks.h"

#include <algorithm>
#include <format>
#include <optional>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/together.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/job.pb.h"
#include "agent/state/job_key.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {
namespace {

struct NetworkUser {
  schema::Job job;
  std::set<std::string> networks;
};

// Where a job's data is, or else where it runs.
struct Whereabouts {
  std::optional<state::NodeView> node;
  bool has_data = false;
};

bool is_on_one_node(const schema::Job& job) {
  return model::has_docker_networking(job) && job.type() == "service" && !job.stop() && model::instance_count(job) == 1;
}

// `job` is the first.
std::vector<NetworkUser> network_users(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<NetworkUser> users;
  if (!is_on_one_node(job)) return users;

  users.push_back({job, model::network_names(job)});
  snapshot.each_job(state::job_key(job.namespace_(), ""), state::Order::kForward, [&](const state::JobView& view) {
    if (view.ns() != job.namespace_()) return false;
    if (view.type() != state::JobType::kService || view.stop() || view.id() == job.id()) return true;

    const schema::Job other = view.decode();
    if (is_on_one_node(other)) users.push_back({other, model::network_names(other)});
    return true;
  });
  return users;
}

std::string common_network(const NetworkUser& one, const NetworkUser& other) {
  const auto found = std::ranges::find_first_of(one.networks, other.networks);
  return found == one.networks.end() ? "" : *found;
}

Whereabouts whereabouts_of(const state::Snapshot& snapshot, const schema::Job& job) {
  model::ConstraintChecker checker;
  for (const schema::TaskGroup& group : job.task_groups()) {
    const HomeRule rule = home_rule(snapshot, checker, job, group, model::alloc_name(job.id(), group.name(), 0));
    if (rule.binding || !rule.node_id.empty()) return {volumes::find_node(snapshot, rule.node_id), true};
  }

  Whereabouts found;
  uint64_t newest = 0;
  for (const state::AllocView& alloc :
       snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (alloc.terminal() || alloc.create_index() < newest) continue;
    newest = alloc.create_index();
    found.node = snapshot.node(alloc.node_id());
  }
  return found;
}

// While data is on a node that is down or being drained, the other jobs do not wait for it. They follow when it runs again.
bool draws_others(const Whereabouts& place) {
  if (!place.node) return false;
  return place.has_data ? place.node->status() == state::NodeStatus::kReady && !place.node->draining()
                        : place.node->placeable();
}

// The search ends at jobs with data. So all jobs without data that are connected find the same leader.
std::string node_of_leader(const state::Snapshot& snapshot, const std::vector<NetworkUser>& users,
                           const NetworkUser& own) {
  std::string node_id;
  std::optional<std::pair<bool, uint64_t>> best;
  std::vector<const NetworkUser*> reached{&own};
  for (size_t i = 0; i < reached.size(); ++i) {
    const NetworkUser& user = *reached[i];
    const Whereabouts place = whereabouts_of(snapshot, user.job);
    const std::pair rank(!place.has_data, user.job.create_index());
    if (place.node && draws_others(place) && (!best || rank < *best)) {
      best = rank;
      node_id = &user == &own ? "" : place.node->id().text();
    }
    if (place.has_data) continue;

    for (const NetworkUser& other : users) {
      const bool is_joined = other.job.node_pool() == own.job.node_pool() && !common_network(user, other).empty();
      if (is_joined && !std::ranges::contains(reached, &other)) reached.push_back(&other);
    }
  }
  return node_id;
}

std::string some_volume_of(const state::Snapshot& snapshot, const schema::Job& job) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    if (const auto data = volumes::data_at_stake(snapshot, home); !data.empty()) return data.front().name();
  }
  return "";
}

}  // namespace

std::string node_of_networks(const state::Snapshot& snapshot, const schema::Job& job) {
  const std::vector<NetworkUser> users = network_users(snapshot, job);
  return users.size() < 2 ? "" : node_of_leader(snapshot, users, users.front());
}

std::vector<std::string> jobs_to_follow(const state::Snapshot& snapshot, const schema::Job& job) {
  const std::vector<NetworkUser> users = network_users(snapshot, job);
  const Whereabouts own = users.size() < 2 ? Whereabouts() : whereabouts_of(snapshot, job);
  if (!own.node) return {};

  std::set<std::string> ids;
  for (const NetworkUser& other : users) {
    if (common_network(users.front(), other).empty()) continue;
    const Whereabouts place = whereabouts_of(snapshot, other.job);
    if (!place.node || (place.node->id() == own.node->id() && &other != &users.front())) continue;

    const std::string wanted = node_of_leader(snapshot, users, other);
    if (!wanted.empty() && wanted != place.node->id().text()) ids.insert(other.job.id());
  }
  return {ids.begin(), ids.end()};
}

std::string NetworkSplit::cause() const {
  return std::format("it is on node {} and job {} is on node {}, so they do not reach each other on the network {}",
                     node_name, other_job, other_node_name, network);
}

CommandLine NetworkSplit::move_command(std::string_view space) const {
  CommandLine command("volume move");
  command.in(space).option("-node", node_id.substr(0, 8));
  if (volume.empty()) command.placeholder("VOLUME");
  else command.operand(volume);
  return command.operand(other_node_name);
}

std::vector<NetworkSplit> network_splits(const state::Snapshot& snapshot, const schema::Job& job) {
  const std::vector<NetworkUser> users = network_users(snapshot, job);
  const Whereabouts own = users.size() < 2 ? Whereabouts() : whereabouts_of(snapshot, job);
  if (!own.node) return {};

  std::vector<NetworkSplit> splits;
  for (const NetworkUser& other : users) {
    std::string network = common_network(users.front(), other);
    const Whereabouts place = network.empty() ? Whereabouts() : whereabouts_of(snapshot, other.job);
    if (!place.node || place.node->id() == own.node->id()) continue;

    splits.push_back({.network = std::move(network),
                      .other_job = other.job.id(),
                      .node_id = own.node->id().text(),
                      .node_name = std::string(own.node->name()),
                      .other_node_name = std::string(place.node->name()),
                      .both_have_data = own.has_data && place.has_data,
                      .volume = some_volume_of(snapshot, job)});
  }
  return splits;
}

}  // namespace steppe::scheduler
