#include "agent/server/migrations/deleted_settings.h"

#include "agent/fleets/fleet.h"
#include "agent/schema/channel.pb.h"
#include "agent/schema/fleets.pb.h"
#include "agent/schema/profile.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"

namespace steppe::server::migrations {
namespace {

// Returns whether that has changed the spec.
bool default_to_no_rebalance(schema::RolloutSpec& spec) {
  if (spec.has_rebalance()) return false;

  spec.set_rebalance(false);
  return true;
}

}  // namespace

Writes carry_project_verdicts(const state::Snapshot& snapshot) {
  const auto chosen = tables::kFleetSettings.find(snapshot, "settings");
  if (!chosen || chosen->project_verdicts()) return {};

  Writes writes;
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    if (job.type() != state::JobType::kService && job.type() != state::JobType::kSystem) return true;
    schema::JobReleases releases = fleets::stored_releases(snapshot, job);
    if (releases.no_late_verdicts()) return true;

    releases.set_no_late_verdicts(true);
    const std::string key = state::job_key(job.ns(), job.id());
    writes.push_back(tables::kJobReleases.put(key, releases, tables::kJobReleases.row_index(snapshot, key)));
    return true;
  });
  return writes;
}

Writes carry_rollout_rebalance(const state::Snapshot& snapshot) {
  const auto chosen = tables::kRolloutSettings.find(snapshot, "rebalance");
  if (!chosen || chosen->rebalance()) return {};

  Writes writes;
  tables::kChannel.each(snapshot, "", [&](const state::ItemView& item, schema::ChannelRecord& channel) {
    if (default_to_no_rebalance(*channel.mutable_settings()->mutable_rollout()))
      writes.push_back(tables::kChannel.put(item.id(), channel, item.modify_index()));
  });

  tables::kProfiles.each(snapshot, "", [&](const state::ItemView& item, schema::Profile& profile) {
    bool changed = false;
    for (schema::ProfileVersion& version : *profile.mutable_versions())
      changed = default_to_no_rebalance(*version.mutable_spec()) || changed;
    if (changed) writes.push_back(tables::kProfiles.put(item.id(), profile, item.modify_index()));
  });

  // A machine that catches up repeats a rollout that has ended.
  tables::kRollouts.each(snapshot, "", [&](const state::ItemView& item, schema::Rollout& rollout) {
    if (default_to_no_rebalance(*rollout.mutable_spec()))
      writes.push_back(tables::kRollouts.put(item.id(), rollout, item.modify_index()));
  });
  return writes;
}

}  // namespace steppe::server::migrations
