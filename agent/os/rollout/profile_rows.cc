#include "agent/os/rollout/profile_rows.h"

#include <algorithm>

#include "agent/state/items.h"
#include "agent/state/tables/tables.h"

namespace steppe::rollout {

std::vector<schema::Profile> stored_profiles(const state::Snapshot& snapshot) {
  std::vector<schema::Profile> all = tables::kProfiles.list(snapshot);
  std::erase_if(all, [](const schema::Profile& profile) { return profile.versions().empty(); });
  return all;
}

const schema::ProfileVersion* stable_version(const schema::Profile& profile) {
  for (int i = profile.versions_size() - 1; i >= 0 && !profile.deleted(); --i) {
    if (profile.versions(i).status() == kStableVersion) return &profile.versions(i);
  }
  return nullptr;
}

const schema::ProfileVersion* target_version(const schema::Profile& profile) {
  if (profile.deleted() || profile.versions().empty()) return nullptr;

  const schema::ProfileVersion& newest = *profile.versions().rbegin();
  return newest.status() == kFailedVersion ? stable_version(profile) : &newest;
}

std::vector<Layer> target_layers(const std::vector<schema::Profile>& profiles) {
  std::vector<Layer> layers;
  for (const schema::Profile& profile : profiles) {
    if (const schema::ProfileVersion* target = target_version(profile)) layers.push_back({&profile, target});
  }

  std::ranges::sort(layers, {}, [](const Layer& layer) {
    return std::pair<int64_t, std::string_view>(-layer.version->priority(), layer.profile->name());
  });
  return layers;
}

const Layer* image_layer(const std::vector<Layer>& layers, const KnownMachine& machine) {
  for (const Layer& layer : layers) {
    if (!layer.version->digests().empty() && selects(layer.version->spec(), machine)) return &layer;
  }
  return nullptr;
}

std::string profile_needing(const state::Snapshot& snapshot, std::string_view digest) {
  for (const schema::Profile& profile : stored_profiles(snapshot)) {
    for (const schema::ProfileVersion* version : {target_version(profile), stable_version(profile)}) {
      if (version != nullptr && std::ranges::contains(version->digests(), digest)) return profile.name();
    }
  }
  return "";
}

}  // namespace steppe::rollout
