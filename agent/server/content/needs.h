#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "agent/server/content/rows.h"

// Which content the jobs of a namespace need. Pure, and for any thread.
namespace steppe::content {

using Digests = std::set<std::string>;

// Returns the names of images and uploaded artifacts in a job's version, as it spells them.
std::vector<std::string> names_in(const schema::Job& job);

// Returns the digests that such a name stands for. One that depends on the node stands for all that it may become.
Digests digests_named(const state::Snapshot& snapshot, std::string_view space, const std::string& name);

// Returns `roots` with all that their manifests refer to. It includes digests that have no row.
Digests with_references(const state::Snapshot& snapshot, std::string_view space, Digests roots);

// Returns the ids of the jobs by each digest that one of their kept or running versions names. Decodes all of them.
std::map<std::string, std::set<std::string>> jobs_by_digest(const state::Snapshot& snapshot, std::string_view space);

// Returns the names in the jobs that have an allocation or a standby copy on the node, or data on its way there.
std::set<std::string> names_for_node(const state::Snapshot& snapshot, const state::NodeView& node,
                                     std::string_view space);
// Whether those names lead to the digest.
bool names_digest(const state::Snapshot& snapshot, std::string_view space, const std::set<std::string>& names,
                  const std::string& digest);
// Whether one of those names may be a tag of this repository.
bool names_repository(const std::set<std::string>& names, std::string_view repository);

// Returns the SHA-256 digests by which the task's artifacts are named or checked, where they are the same on all nodes.
Digests artifact_digests(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task);
// Whether a neighbour may give the node this artifact or layer. The servers may not know the layers of an outside image,
// so for those it is enough that a job of the node names the repository.
bool node_may_share(const state::Snapshot& snapshot, const state::NodeView& node, const schema::SharedFile& file);

}  // namespace steppe::content
