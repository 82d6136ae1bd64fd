#pragma once

#include "agent/fetch/artifact_child.h"

namespace steppe::client {

// Clones with the node's git and moves the files, and .git, to the plan's directory. git runs as nobody, without the
// node's configuration of git, and speaks http, https and git:// alone. For the artifact process, while it has one thread.
Result<> check_out_git(const ArtifactPlan& plan, const GitSource& source, const ArtifactOrder& order,
                       const kernel::Beneath& task_dir);

// Moves a fresh checkout into a directory that may hold an earlier one. Files that the earlier one tracked and this one
// does not are removed; files that neither tracks stay. The tracked paths are listed in .git/steppe-files, or in
// .steppe-files where a subdirectory of the repository is checked out.
Result<> update_checkout(const kernel::Beneath& from, const kernel::Beneath& into);

}  // namespace steppe::client
