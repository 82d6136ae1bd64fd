#pragma once

#include <string>
#include <string_view>

// Reads the settings that a machine has from profiles. They are in files beside the applied document:
//
//   profile.hcl        "# steppe-profile 1 ATTEMPT STAMP", then a document with the origin of each value
//   profile.previous   the same, as it was before the machine's last turn in a rollout
//   profile.failed     the same first line of the last one that failed its trial, then the reason
//
// An image from before profiles reads none of them. Calls with a `root`, which is "/" but in tests, block.
namespace steppe::machine {

inline constexpr std::string_view kProfileName = "profile.hcl", kPreviousProfileName = "profile.previous",
                                  kFailedProfileName = "profile.failed";

struct KeptProfile {
  std::string attempt, stamp;  // as in agent/schema/rollout.proto, without white space
  std::string text;

  // Returns an empty one for anything else.
  static KeptProfile decode(std::string_view file);
  std::string encode() const;
  bool operator==(const KeptProfile&) const = default;
};

KeptProfile read_kept_profile(const std::string& root, std::string_view name = kProfileName);
// Differs from profile.hcl while that waits for a reboot.
KeptProfile profile_in_force(const std::string& root);

// Returns whether the machine loses its state when it goes down.
bool state_is_in_memory(const std::string& root);

}  // namespace steppe::machine
