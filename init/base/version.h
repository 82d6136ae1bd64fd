#pragma once

#include <string_view>

namespace steppe {

// The latest release, and the version of Nomad's API which the program answers as.
inline constexpr std::string_view kReleaseVersion = "0.4.0";
inline constexpr std::string_view kNomadVersion = "2.0.6";

// The version that people see: the release's, followed by the commit for a build between releases, as in
// "0.4.0+g1a2b3c4d". Version constraints ignore what follows the "+".
std::string_view program_version();

}  // namespace steppe
