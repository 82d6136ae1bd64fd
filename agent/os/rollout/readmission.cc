#include "agent/os/rollout/readmission.h"

#include <format>

#include "agent/fleets/selector.h"
#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/profile_rows.h"
#include "agent/schema/netboot.pb.h"
#include "agent/state/tables/tables.h"

namespace steppe::rollout {

// A profile with secrets selects by the pool alone.
bool pool_has_secrets(const state::Snapshot& snapshot, std::string_view pool) {
  for (const schema::Profile& profile : stored_profiles(snapshot)) {
    for (const schema::ProfileVersion* version : {target_version(profile), stable_version(profile)}) {
      if (version != nullptr && version->has_secrets() && fleets::one_matches(version->spec().node_pools(), pool))
        return true;
    }
  }
  return false;
}

void settle_approval(const state::Snapshot& snapshot, const state::NodeView& node, const schema::MachineReport& report,
                     server::ItemBatch& batch) {
  const bool is_installed = !report.installed_macs().empty();
  for (const std::string& mac : is_installed ? report.installed_macs() : report.boot_macs()) {
    const std::string id = boot_id_of(mac);
    std::optional<schema::NetbootRule> rule = tables::kNetbootRules.find(snapshot, id);
    if (!rule || rule->name_if_diskless().empty() || rule->name_if_diskless() != node.name()) continue;

    if (!is_installed) rule->set_verdict(std::string(kAllowed));
    rule->clear_name_if_diskless();
    batch.put(tables::kNetbootRules, id, *rule).if_index(tables::kNetbootRules.row_index(snapshot, id));
  }
}

std::string why_not_readmitted(const state::Snapshot& snapshot, const schema::MachineReport& report,
                               std::string_view pool) {
  std::string approved_once;
  bool is_listed = false;
  for (const std::string& id : boot_ids_of(report)) {
    const std::optional<schema::NetbootRule> rule = tables::kNetbootRules.find(snapshot, id);
    if (!rule) continue;
    if (rule->verdict() == kDenied) return "it is diskless, and network boot denies it";

    if (rule->verdict() == kAllowed) is_listed = true;
    else approved_once = id;
  }

  if (snapshot.item(tables::kNetbootSecrets, kKeyId)) return "";
  if (pool_has_secrets(snapshot, pool))
    return "it is diskless in a pool with secrets, and needs the enrolment key or an approval after each start";
  if (is_listed || approved_once.empty()) return "";
  return std::format("it is diskless, and approved for one start: `steppe netboot allow {}` lists it", approved_once);
}

}  // namespace steppe::rollout
