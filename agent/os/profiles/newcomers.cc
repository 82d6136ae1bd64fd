#include "agent/os/profiles/newcomers.h"

#include <algorithm>
#include <set>

#include "agent/fleets/selector.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::profiles {
namespace {

bool may_hold(const schema::Profile& profile, const schema::Node& node) {
  const schema::ProfileVersion* target = rollout::target_version(profile);
  if (target == nullptr || !target->before_jobs()) return false;

  const schema::RolloutSpec& spec = target->spec();
  return fleets::one_matches(spec.node_pools(), node.node_pool()) &&
         fleets::one_matches(spec.datacenters(), node.datacenter()) &&
         fleets::one_matches(spec.node_classes(), node.node_class());
}

bool may_lack_profile(const std::vector<schema::Profile>& profiles, const schema::Node& node) {
  return std::ranges::any_of(profiles, [&](const schema::Profile& profile) { return may_hold(profile, node); });
}

std::vector<state::NodeView> waiting_nodes(const state::Snapshot& snapshot) {
  std::vector<state::NodeView> nodes;
  tables::kNodeHolds.each(snapshot, "", [&](const state::ItemView& row, const schema::NodeHold& hold) {
    const auto node = snapshot.node(NodeId::parse(row.id()).value_or(NodeId()));
    if (hold.awaits_profiles() && node) nodes.push_back(*node);
  });
  return nodes;
}

bool has_reported(const state::Snapshot& snapshot, const state::NodeView& node) {
  return snapshot.item(tables::kMachines, node.id().text()).has_value();
}

// An older version is enough: a diskless machine starts with the stable one while a newer one waits for its window.
bool lacks_profile(const Standing& standing) {
  const std::vector<std::string_view> parts = split(standing.has.stamp(), ',');
  return std::ranges::any_of(standing.layers, [&](const Layer& layer) {
    const std::string& name = layer.profile->name();
    const auto is_of_it = [&](std::string_view part) { return part.substr(0, part.find('@')) == name; };
    const bool has_a_version = !standing.is_behind_on(name) || std::ranges::any_of(parts, is_of_it);
    return layer.version->before_jobs() && (!has_a_version || standing.has.trial());
  });
}

}  // namespace

bool must_wait(const state::Snapshot& snapshot, const schema::Node& node) {
  return rollout::runs_on_machine(node) && may_lack_profile(rollout::stored_profiles(snapshot), node);
}

std::vector<state::NodeView> unreported_newcomers(const state::Snapshot& snapshot, const schema::Profile& profile) {
  std::vector<state::NodeView> nodes = waiting_nodes(snapshot);
  std::erase_if(nodes, [&](const state::NodeView& node) {
    return has_reported(snapshot, node) || !may_hold(profile, node.decode());
  });
  return nodes;
}

std::vector<NodeId> done_waiting(const Survey& survey) {
  std::set<std::string_view> lacking;
  for (const Standing& standing : survey.machines()) {
    if (lacks_profile(standing)) lacking.insert(standing.turn.node_id());
  }

  std::vector<NodeId> done;
  for (const state::NodeView& node : waiting_nodes(survey.snapshot())) {
    const bool waits = has_reported(survey.snapshot(), node) ? lacking.contains(node.id().text())
                                                             : may_lack_profile(survey.profiles(), node.decode());
    if (!waits) done.push_back(node.id());
  }
  return done;
}

}  // namespace steppe::profiles
