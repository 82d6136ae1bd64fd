#include "agent/monitoring/node_loss/data_effects.h"

#include <algorithm>
#include <format>

#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/backup_payload.h"
#include "agent/volumes/sets/data_loss.h"

namespace steppe::node_loss {
namespace {

using volumes::DataSet;

// A host path counts also when no job mounts it any more.
std::vector<schema::HomeData> written_data(const Death& death, const schema::Home& home) {
  const schema::HomeCopy* copy = volumes::home_copy(death.before, home);
  if (copy == nullptr || copy->node_id() != death.node.id().text()) return {};

  std::vector<schema::HomeData> data = volumes::data_to_save(death.before, home);
  if (data.empty() && !home.job_id().empty())
    std::ranges::copy_if(copy->data(), std::back_inserter(data), std::not_fn(volumes::is_managed_volume));
  std::erase_if(data, [](const auto& one) { return one.kind() == model::kStickyDisk || volumes::is_unchanged(one); });
  return data;
}

std::string describe_volumes(const Death& death, const DataSet& set) {
  std::vector<schema::HomeData> all;
  for (const schema::Home& home : set.homes) {
    for (const schema::HomeData& data : written_data(death, home)) {
      if (std::ranges::none_of(all, std::bind_front(volumes::is_same_data, data))) all.push_back(data);
    }
  }
  return volumes::describe_data(all);
}

void add_lost_volume(const Death& death, const std::string& space, const std::string& name) {
  death.add(
      kLostForGood, {{.space = space}, conditions::title_in(space, "volume " + name)},
      {std::format("volume {} would be lost: its node has reported no files in it, so it has no copy and no backup",
                   name),
       "export it beforehand"});
}

conditions::Findings about_set(const DataSet& set) {
  const std::string& space = set.instance.namespace_();
  if (!set.instance.job_id().empty()) return about_job(space, set.instance.job_id());
  return {{.space = space}, conditions::title_in(space, set.name)};
}

bool fails_over_unasked(const Death& death, const state::Snapshot& after, const DataSet& set) {
  return (set.policy.overlaps || (set.policy.lease && !volumes::meets_former_home(set))) &&
         volumes::check_loss_is_agreed(death.before, set, death.now).ok() &&
         volumes::data_set(after, set.key()).allows(volumes::DataAction::kFailOverUnasked);
}

schema::NodeLossEffect& add_recovery(const Death& death, const state::Snapshot& after, const DataSet& set) {
  const conditions::Findings job = about_set(set);
  const std::string what =
      "the " + describe_volumes(death, set) + (set.instance.job_id().empty() ? "" : " of " + set.name);
  const std::optional<conditions::Advice> recovery = conditions::how_to_recover(after, set.homes.front());
  const volumes::DataLoss loss = volumes::data_loss(death.before, set, death.now);
  if (!loss.least()) {
    return death.add(kLostForGood, job,
                     {what + " would be lost: there is no whole copy on another node, and no whole backup",
                      recovery.value_or("back it up beforehand: see " + conditions::steps::show_backups())});
  }

  const bool unasked = loss.by_failover && fails_over_unasked(death, after, set);
  const bool by_copy = unasked || loss.by_failover == loss.least();
  const Duration lost = by_copy ? *loss.by_failover : *loss.by_restore;
  const std::string way =
      by_copy ? std::format("{} failover to node {}", unasked ? "an automatic" : "a manual", set.standby.node_name())
              : "a restore";

  const Kind& by_hand = by_copy ? kNeedsFailover : kNeedsRestore;
  schema::NodeLossEffect& effect =
      death.add(unasked ? kFailsOver : by_hand, job,
                {std::format("{} would lose {}, by {}", what, volumes::describe_loss(lost), way),
                 unasked ? conditions::Advice() : recovery.value_or("")});
  effect.set_loss(lost.count());
  if (by_copy) {
    effect.set_to_node(set.standby.node_name());
    effect.set_saved_at(set.standby.copied_at());
  } else if (const std::optional<WallTime> saved = volumes::backed_up_at(death.before, set)) {
    effect.set_saved_at(saved->unix_ns);
  }
  return effect;
}

}  // namespace

std::vector<DataSet> sets_at_stake(const Death& death) {
  std::vector<schema::Home> homes = volumes::homes_on(death.before, death.node.id().text());
  std::erase_if(homes, [&](const auto& home) { return written_data(death, home).empty(); });
  return volumes::data_sets(death.before, homes);
}

void add_set_effect(const Death& death, const state::Snapshot& after, const DataSet& set) {
  schema::NodeLossEffect& effect = add_recovery(death, after, set);
  for (const schema::Home& home : set.homes) effect.add_instances(home.name());
}

void add_other_data_effects(const Death& death) {
  const std::string node_id = death.node.id().text();
  const auto is_here = [&](const schema::Home& home) { return volumes::copy_on(home, node_id) != nullptr; };
  for (const schema::HostVolume& volume : tables::kHostVolumesByNode.list(death.before, node_id)) {
    const auto homes = volumes::homes_with(death.before, volume.namespace_(), {model::kHostVolume, volume.name()});
    if (volume.state() == "ready" && std::ranges::none_of(homes, is_here))
      add_lost_volume(death, volume.namespace_(), volume.name());
  }

  for (const schema::Standby& standby : tables::kStandbys.list(death.before)) {
    if (standby.node_id() != node_id || !standby.has_moment()) continue;
    const DataSet set = volumes::data_set(death.before, volumes::instance_key(standby.instance()));
    if (set.node_id() == node_id) continue;

    const bool is_last = set.lacks_its_data() && !volumes::data_loss(death.before, set, death.now).by_restore;
    death.add(is_last ? kLostForGood : kCopyEnds, about_set(set),
              {std::format("the standby copy of {} would be lost{}", set.name,
                           is_last ? ". There is no backup, and " + set.cause : "")});
  }
}

}  // namespace steppe::node_loss
