#pragma once

#include "agent/os/profiles/document.h"

// Two profiles conflict if they have one priority, could select one machine, and give one key different values. This does
// not depend on the machines that exist, so a machine that joins later brings no conflict. Pure.
namespace steppe::profiles {

// May return true for patterns that nothing matches together, but never false for ones that something does.
bool may_overlap(const schema::RolloutSpec& one, const schema::RolloutSpec& other);

// kInvalid names both files and lines.
Result<> check_conflicts(const Content& wanted, const std::string& other_name, const Content& other);

}  // namespace steppe::profiles
