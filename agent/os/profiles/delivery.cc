#include "agent/os/profiles/delivery.h"

#include <algorithm>

#include "agent/fleets/selector.h"
#include "agent/os/rollout/rows.h"
#include "agent/state/tables/tables.h"

namespace steppe::profiles {

endpoint::Outcome<schema::ProfileFetchReply> leased_settings(const state::Snapshot& snapshot,
                                                             const state::NodeView& node, Library& library) {
  schema::Lease lease;
  if (!tables::kLeases.read(snapshot, node.id().text(), lease) || !lease.has_profile())
    return endpoint::Failure(409, Code::kUnavailable, "this node has no lease for settings");

  const std::vector<schema::Profile> profiles = rollout::stored_profiles(snapshot);
  STEPPE_TRY(const Layers layers, layers_of(profiles, lease.profile().stamp()));
  for (const Layer& layer : layers) {
    if (layer.version->has_secrets() && !fleets::one_matches(layer.version->spec().node_pools(), node.pool()))
      return endpoint::Failure(409, Code::kUnavailable,
                               "this node is in no pool of the profile " + layer.profile->name());
  }

  schema::ProfileFetchReply reply;
  *reply.mutable_order() = lease.profile();
  STEPPE_TRY(*reply.mutable_settings(), library.merged(layers));
  return reply;
}

endpoint::Outcome<schema::ProfileFetchReply> settings_at_start(const state::Snapshot& snapshot,
                                                               const state::NodeView& node, Library& library) {
  const std::optional<rollout::KnownMachine> machine = rollout::find_machine(snapshot, node);
  if (!machine || !machine->report.diskless())
    return endpoint::Failure(409, Code::kUnavailable, "this node is not known as a diskless machine");

  schema::ProfileFetchReply reply;
  schema::ProfileOrder& order = *reply.mutable_order();
  const std::vector<schema::Profile> profiles = rollout::stored_profiles(snapshot);
  Layers layers;
  for (const Layer& target : rollout::target_layers(profiles)) {
    const schema::ProfileVersion* stable = rollout::stable_version(*target.profile);
    if (stable == nullptr || !rollout::selects(stable->spec(), *machine) ||
        !rollout::selects(target.version->spec(), *machine))
      continue;

    layers.push_back({target.profile, stable});
    order.set_trial(std::max(order.trial(), stable->trial()));
  }

  order.set_stamp(stamp_of(layers));
  order.set_attempt("start");
  STEPPE_TRY(*reply.mutable_settings(), library.merged(layers));
  return reply;
}

}  // namespace steppe::profiles
