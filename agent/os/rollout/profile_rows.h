#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/os/rollout/machines.h"
#include "agent/schema/profile.pb.h"
#include "agent/state/snapshot.h"

// Reads what rollouts and network boot need to know of profiles. agent/os/profiles writes the rows. Pure.
namespace steppe::rollout {

inline constexpr const char *kNewVersion = "new", *kStableVersion = "stable", *kFailedVersion = "failed";

std::vector<schema::Profile> stored_profiles(const state::Snapshot& snapshot);  // by name

// These return null if there is no such version.
const schema::ProfileVersion* stable_version(const schema::Profile& profile);
// The target is the newest version or, if that has failed, the newest stable one.
const schema::ProfileVersion* target_version(const schema::Profile& profile);

struct Layer {
  const schema::Profile* profile;
  const schema::ProfileVersion* version;
};
// Returns the profiles' targets, the strongest first: by priority, then by name. They point into `profiles`.
std::vector<Layer> target_layers(const std::vector<schema::Profile>& profiles);

// Returns the strongest of these that names an image for the machine, or null.
const Layer* image_layer(const std::vector<Layer>& layers, const KnownMachine& machine);

// Returns the name of a profile that names this image now or after a failure, or "".
std::string profile_needing(const state::Snapshot& snapshot, std::string_view digest);

}  // namespace steppe::rollout
