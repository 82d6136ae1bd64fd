#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/content.pb.h"
#include "agent/state/snapshot.h"

// The ids of content's rows. A repository is named with its host. Pure, and for any thread.
namespace steppe::content {

inline constexpr std::string_view kCollectionRow = "collection";

std::string blob_key(std::string_view space, std::string_view digest);
// With an empty tag it is the prefix of the repository's tags.
std::string tag_key(std::string_view space, std::string_view repository, std::string_view tag);

// `reference` is a tag or a digest. An empty repository stands for the namespace's artifacts.
std::optional<schema::ContentBlob> find_blob(const state::Snapshot& snapshot, std::string_view space,
                                             std::string_view repository, std::string_view reference);
// Returns nothing for a row from before the last restore.
std::optional<schema::ContentCollection> current_collection(const state::Snapshot& snapshot);
// Whether a server other than this one had all pushed files when the leader last looked, or there are none.
bool has_content_without(const state::Snapshot& snapshot, std::string_view server_id);
// Returns the digest of each pushed file once.
std::vector<std::string> pushed_digests(const state::Snapshot& snapshot);
// Returns what counts toward the namespace's quota, which kept pulls do not.
uint64_t pushed_bytes(const state::Snapshot& snapshot, std::string_view space);

}  // namespace steppe::content
