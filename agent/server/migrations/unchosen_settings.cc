#include "agent/server/migrations/unchosen_settings.h"

#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/keyring.pb.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"

namespace steppe::server::migrations {

Writes keep_unchosen_settings(const state::Snapshot& snapshot) {
  std::vector<cluster_settings::Choice> choices;
  for (const cluster_settings::Setting* setting : {&cluster_settings::kCatchUp, &cluster_settings::kKeptPulls}) {
    if (!setting->stored(snapshot)) choices.push_back({setting, 0});
  }
  return cluster_settings::writes_for(snapshot, choices);
}

// Only the clear part of the row changes, so the cluster's keys are not needed. A restored cluster may still lack them.
Writes schedule_trial_restores(const state::Snapshot& snapshot) {
  Writes writes;
  tables::kBackupSettings.each(snapshot, "", [&](const state::ItemView& item, schema::BackupSettings& settings) {
    std::optional<schema::SealedItem> sealed = state::ItemTable<schema::SealedItem>::decode(item);
    if (!sealed || settings.has_verify_interval()) return;

    settings.set_verify_interval(Duration(std::chrono::days(1)).count());
    sealed->set_shown(settings.SerializeAsString());
    writes.push_back(
        state::encoded_put(tables::kBackupSettings, item.id(), sealed->SerializeAsString(), item.modify_index()));
  });
  return writes;
}

}  // namespace steppe::server::migrations
