#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

// The lines that a plan shows. There are none only for equal fields. Pure.
std::vector<std::string> field_difference(const Fields& live, const Fields& wanted);

// SHA-256, in hex.
std::string digest_of(const Fields& fields);

}  // namespace steppe::cli::declared
