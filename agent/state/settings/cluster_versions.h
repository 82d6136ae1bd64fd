#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/state/table.h"

namespace steppe::cluster_settings {

// What a cluster gains when it is finalized to a version, apart from settings.
struct Feature {
  uint32_t cluster_version;
  std::string_view name;
};

inline constexpr Feature kFeatures[] = {
    {2, "job tags, scaling events, custom node pools, rollouts, ACLs, namespaces and variables"},
    {3, "restores"},
    {state::kDenseLogVersion, "a compressed log and compressed snapshots"},
    {state::kUpdateProtocolVersion, "a version and a verdict for each edge device"},
    {state::kUpdateProtocolVersion, "update locks that hold for every stop"},
    {state::kUpdateProtocolVersion, "ports that follow an edge node's address"},
    {state::kUpdateProtocolVersion, "public addresses of the servers"},
    {state::kOwnTokensVersion, "cheaper identities for templates and services"},
};

// The features and settings that a cluster of this version lacks.
std::vector<std::string> lacking_at(uint32_t cluster_version);

}  // namespace steppe::cluster_settings
