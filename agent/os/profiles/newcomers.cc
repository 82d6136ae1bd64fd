#include "agent/os/profiles/newcomers.h"

#include <algorithm>
#include <set>

#include "agent/fleets/selector.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::profiles {
namespace {

bool may_lack_profile(const std::vector<schema::Profile>& profiles, const schema::Node& node) {
  return std::ranges::any_of(rollout::target_layers(profiles), [&](const Layer& layer) {
    const schema::RolloutSpec& spec = layer.version->spec();
    return layer.version->before_jobs() && fleets::one_matches(spec.node_pools(), node.node_pool()) &&
           fleets::one_matches(spec.datacenters(), node.datacenter()) &&
           fleets::one_matches(spec.node_classes(), node.node_class());
  });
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

std::vector<NodeId> done_waiting(const Survey& survey) {
  std::set<std::string_view> lacking;
  for (const Standing& standing : survey.machines()) {
    if (lacks_profile(standing)) lacking.insert(standing.turn.node_id());
  }

  const state::Snapshot& snapshot = survey.snapshot();
  std::vector<NodeId> done;
  tables::kNodeHolds.each(snapshot, "", [&](const state::ItemView& row, const schema::NodeHold& hold) {
    const auto node = snapshot.node(NodeId::parse(row.id()).value_or(NodeId()));
    if (!hold.awaits_profiles() || !node) return;

    const bool has_reported = snapshot.item(tables::kMachines, row.id()).has_value();
    const bool waits = has_reported ? lacking.contains(row.id()) : may_lack_profile(survey.profiles(), node->decode());
    if (!waits) done.push_back(node->id());
  });
  return done;
}

}  // namespace steppe::profiles
