#pragma once

#include <string_view>

namespace steppe::endpoint {

// The one variable that a node may read on its own behalf: the cluster's GPU profiles. It asks by Variables.Watch, with
// the token "node/ID/SECRET".
inline constexpr std::string_view kNodeTokenPrefix = "node/";
inline constexpr std::string_view kGpuProfilesSpace = "default", kGpuProfilesPath = "steppe/gpu-profiles";

}  // namespace steppe::endpoint
