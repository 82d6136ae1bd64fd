#pragma once

#include <string>

#include "init/base/rng.h"
#include "init/io/wait.h"

// Directories for restic's cache and temporary files, which last for one run. Loop thread.
namespace steppe::restic {

// Makes a directory below `parent` that only its owner can enter, and returns its path.
io::Task<Result<std::string>> make_scratch(io::Loop& loop, Rng& rng, std::string parent);
// Removes such a directory, or their parent with all that an earlier agent left in it.
io::Task<Result<>> remove_scratch(io::Loop& loop, std::string path);

}  // namespace steppe::restic
