#pragma once

#include <string>

#include "agent/compose/translate.h"

namespace steppe::cli {

// Returns a digest of all that the builder is given: its arguments, the Dockerfile, and the files of its contexts. It
// is the same in each checkout of the folder `root`. Blocks.
Result<std::string> digest_of_sources(const compose::Build& build, const std::string& root);

}  // namespace steppe::cli
