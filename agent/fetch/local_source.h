#pragma once

#include <string>

#include "agent/fetch/artifact_child.h"

namespace steppe::client {

// Opens the source of a file:// artifact. It must lie in the task's allocation or in the order's `allowed_paths`, also
// after links are followed, and be readable for the user nobody. Changes the process's user for a moment, so it is for
// the artifact process only.
Result<kernel::Fd> open_local_source(const std::string& path, const kernel::Beneath& task_dir,
                                     const ArtifactOrder& order);

}  // namespace steppe::client
