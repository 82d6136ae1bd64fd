#include "agent/server/content/rows.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/lib/content_names/content_names.h"
#include "agent/state/tables/tables.h"

namespace steppe::content {

std::string blob_key(std::string_view space, std::string_view digest) { return std::format("{}/{}", space, digest); }

std::string tag_key(std::string_view space, std::string_view repository, std::string_view tag) {
  return std::format("{}/{}:{}", space, repository, tag);
}

std::optional<schema::ContentBlob> find_blob(const state::Snapshot& snapshot, std::string_view space,
                                             std::string_view repository, std::string_view reference) {
  std::string digest(reference);
  if (!is_digest(reference)) {
    const auto tag = tables::kContentTags.find(snapshot, tag_key(space, repository, reference));
    if (!tag) return std::nullopt;
    digest = tag->digest();
  }

  std::optional<schema::ContentBlob> blob = tables::kContentBlobs.find(snapshot, blob_key(space, digest));
  if (!blob) return std::nullopt;
  const bool is_there =
      repository.empty() ? !blob->artifact().empty() : std::ranges::contains(blob->repositories(), repository);
  return is_there ? blob : std::nullopt;
}

std::optional<schema::ContentCollection> current_collection(const state::Snapshot& snapshot) {
  if (tables::kContentCollection.row_index(snapshot, kCollectionRow) <= snapshot.restored_index()) return std::nullopt;
  return tables::kContentCollection.find(snapshot, kCollectionRow);
}

bool has_content_without(const state::Snapshot& snapshot, std::string_view server_id) {
  const auto row = current_collection(snapshot).value_or(schema::ContentCollection());
  const auto stays = [&](const std::string& id) { return id != server_id && snapshot.item(tables::kServers, id); };
  const auto is_stored = [](const schema::ContentBlob& blob) { return blob.pushed() && !blob.missing(); };
  return std::ranges::any_of(row.complete_servers(), stays) ||
         std::ranges::none_of(tables::kContentBlobs.list(snapshot), is_stored);
}

std::vector<std::string> pushed_digests(const state::Snapshot& snapshot) {
  std::set<std::string> digests;
  tables::kContentBlobs.each(snapshot, "", [&](const state::ItemView&, const schema::ContentBlob& blob) {
    if (blob.pushed() && is_digest(blob.digest())) digests.insert(blob.digest());
  });
  return {digests.begin(), digests.end()};
}

uint64_t pushed_bytes(const state::Snapshot& snapshot, std::string_view space) {
  uint64_t bytes = 0;
  tables::kContentBlobs.each(snapshot, blob_key(space, ""), [&](const state::ItemView&, const auto& blob) {
    if (blob.pushed()) bytes += blob.size();
  });
  return bytes;
}

}  // namespace steppe::content
