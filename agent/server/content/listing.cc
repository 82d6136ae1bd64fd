#include "agent/server/content/listing.h"

#include <algorithm>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/state/tables/tables.h"

namespace steppe::content {
namespace {

schema::ContentItem item_with_files(const state::Snapshot& snapshot, std::string_view space,
                                    const std::string& digest) {
  schema::ContentItem item;
  item.set_namespace_(std::string(space));
  item.set_digest(digest);

  const auto top = tables::kContentBlobs.find(snapshot, blob_key(space, digest));
  for (const std::string& part : with_references(snapshot, space, {digest})) {
    const auto blob = tables::kContentBlobs.find(snapshot, blob_key(space, part));
    if (blob) item.set_size(item.size() + blob->size());

    // A kept pull has only the platforms that nodes have asked for.
    if (blob ? blob->missing() : !top || top->pushed()) item.set_missing(true);
  }
  return item;
}

}  // namespace

std::vector<schema::ContentItem> items_of(const state::Snapshot& snapshot, std::string_view space) {
  const std::vector<schema::ContentBlob> blobs = tables::kContentBlobs.list(snapshot, blob_key(space, ""));
  const auto jobs = jobs_by_digest(snapshot, space);
  std::vector<schema::ContentItem> items;
  const auto add = [&](const char* kind, std::string name, const std::string& digest, int64_t stored_at) {
    schema::ContentItem& item = items.emplace_back(item_with_files(snapshot, space, digest));
    item.set_kind(kind);
    item.set_name(std::move(name));
    item.set_stored_at(stored_at);
    if (const auto users = jobs.find(digest); users != jobs.end())
      item.mutable_jobs()->Add(users->second.begin(), users->second.end());
  };

  std::set<std::string> shown;  // "REPOSITORY@DIGEST" of what a tag or an index stands for
  for (const schema::ContentTag& tag : tables::kContentTags.list(snapshot, std::string(space) + "/")) {
    add("image", tag.repository() + ":" + tag.tag(), tag.digest(), tag.pushed_at());
    shown.insert(tag.repository() + "@" + tag.digest());
  }
  Digests parts;  // of other artifacts
  for (const schema::ContentBlob& blob : blobs) {
    if (blob.media_type().empty()) parts.insert(blob.references().begin(), blob.references().end());
    for (const std::string& repository : blob.repositories()) {
      for (const std::string& digest : blob.references()) shown.insert(std::format("{}@{}", repository, digest));
    }
  }

  for (const schema::ContentBlob& blob : blobs) {
    if (!blob.artifact().empty() &&
        (!parts.contains(blob.digest()) || jobs.contains(blob.digest()) || !blob.references().empty()))
      add("artifact", ArtifactName{blob.digest(), blob.artifact()}.text(), blob.digest(), blob.stored_at());
    if (blob.media_type().empty() || !blob.subject().empty()) continue;

    for (const std::string& repository : blob.repositories()) {
      const std::string name = repository + "@" + blob.digest();
      const bool is_pushed = repository.starts_with(pushed_repository(""));
      if (!shown.contains(name)) add(is_pushed ? "image" : "pull", name, blob.digest(), blob.stored_at());
    }
  }
  std::ranges::sort(items, {}, &schema::ContentItem::name);
  return items;
}

std::vector<std::string> namespaces_with_content(const state::Snapshot& snapshot) {
  std::vector<std::string> spaces;
  state::each_item_below(snapshot, tables::kContentBlobs, "", [&](const state::ItemView& item) {
    std::string space = tables::id_before_slash(item);
    if (spaces.empty() || spaces.back() != space) spaces.push_back(std::move(space));
    return true;
  });
  return spaces;
}

}  // namespace steppe::content
