#pragma once

#include "agent/fetch/artifact_child.h"

namespace steppe::client {

// Clones with the node's git and moves the files, and .git, to the plan's directory. git runs as nobody, without the
// node's configuration of git, and speaks http, https and git:// alone. For the artifact process, while it has one thread.
Result<> check_out_git(const ArtifactPlan& plan, const GitSource& source, const ArtifactOrder& order,
                       const kernel::Beneath& task_dir);

}  // namespace steppe::client
