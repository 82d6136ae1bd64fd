#pragma once

#include <optional>

#include "agent/schema/fleets.pb.h"

// Changes the rules of a job. They stand in the order in which they decide:
//
//   1. holds of selected devices, the newest first
//   2. releases to selected devices, the newest first
//   3. the rule for all devices. Without one, they follow the job
namespace steppe::fleets {

inline constexpr int kMaxVersionRules = 1000;

// Replaces the rule that has the same selector. A release to all devices ends the releases to some, except those that
// follow the job. It leaves no rule of its own if it follows the job too.
void set_rule(schema::JobReleases& releases, const schema::VersionRule& rule);

// Whether a new version of the job reaches some devices only when it is released.
bool is_gated(const schema::JobReleases& releases);

// Gives the version of the rule for all devices, unless they follow the job.
std::optional<uint64_t> version_for_all(const schema::JobReleases& releases);

// False: no rule has this selector.
bool remove_rule(schema::JobReleases& releases, const schema::NodeSelector& selector);

}  // namespace steppe::fleets
