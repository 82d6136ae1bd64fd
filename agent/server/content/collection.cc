#include "agent/server/content/collection.h"

#include <algorithm>
#include <format>

#include "agent/fetch/registry/reference.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::content {
namespace {

using endpoint::Outcome;

schema::ItemWrite erase_blob(const state::Snapshot& snapshot, const schema::ContentBlob& blob) {
  const std::string key = blob_key(blob.namespace_(), blob.digest());
  return tables::kContentBlobs.erase(key, tables::kContentBlobs.row_index(snapshot, key));
}

std::map<std::string, std::vector<schema::ContentBlob>> blobs_by_namespace(const state::Snapshot& snapshot) {
  std::map<std::string, std::vector<schema::ContentBlob>> blobs;
  for (schema::ContentBlob& blob : tables::kContentBlobs.list(snapshot))
    blobs[blob.namespace_()].push_back(std::move(blob));
  return blobs;
}

Digests roots_of_jobs(const state::Snapshot& snapshot, std::string_view space) {
  Digests roots;
  for (const auto& [digest, jobs] : jobs_by_digest(snapshot, space)) roots.insert(digest);
  return roots;
}

// A signature or another referrer stays as long as its subject.
Digests with_referrers(const state::Snapshot& snapshot, std::string_view space,
                       const std::vector<schema::ContentBlob>& blobs, Digests roots) {
  for (size_t before = SIZE_MAX; before != roots.size();) {
    before = roots.size();
    roots = with_references(snapshot, space, std::move(roots));
    for (const schema::ContentBlob& blob : blobs) {
      if (roots.contains(blob.subject())) roots.insert(blob.digest());
    }
  }
  return roots;
}

// What a request names.
struct Removed {
  std::string repository, tag;
  schema::ContentBlob blob;
};

Outcome<Removed> find_removed(const state::Snapshot& snapshot, std::string_view space, const std::string& name) {
  Removed out;
  std::string digest;
  if (is_artifact_source(name)) {
    STEPPE_TRY(const ArtifactName artifact, ArtifactName::parse(name));
    digest = artifact.digest;
  } else {
    STEPPE_TRY(const registry::Reference image, registry::Reference::parse(name));
    out = {.repository = image.host + "/" + image.repository, .tag = image.tag};
    digest = image.digest;
  }

  auto blob = find_blob(snapshot, space, out.repository, out.tag.empty() ? digest : out.tag);
  if (!blob) return endpoint::Failure(404, Code::kNotFound, std::format("namespace {} has no {}", space, name));
  out.blob = *std::move(blob);
  return out;
}

Outcome<> check_unused(const state::Snapshot& snapshot, std::string_view space, const std::string& digest) {
  for (const auto& [root, jobs] : jobs_by_digest(snapshot, space)) {
    if (!with_references(snapshot, space, {root}).contains(digest)) continue;
    return endpoint::Failure(
        409, Code::kExists,
        std::format("a version of job {} needs it: purge the job first, or force the removal", *jobs.begin()));
  }
  return {};
}

// Returns the files below `removed` that nothing else leads to.
Digests left_over(const state::Snapshot& snapshot, std::string_view space, const Removed& removed, Digests roots) {
  Digests below = with_references(snapshot, space, {removed.blob.digest()});
  for (const schema::ContentBlob& blob : tables::kContentBlobs.list(snapshot, blob_key(space, ""))) {
    const bool is_top = blob.digest() == removed.blob.digest();
    const bool is_artifact = !blob.artifact().empty() && !(is_top && removed.repository.empty());
    const bool is_elsewhere = !blob.media_type().empty() && blob.repositories_size() > 1;
    if (!below.contains(blob.digest()) || is_artifact || is_elsewhere) roots.insert(blob.digest());
  }

  for (const std::string& digest : with_references(snapshot, space, std::move(roots))) below.erase(digest);
  return below;
}

}  // namespace

bool may_collect(const state::Snapshot& snapshot, WallTime now) {
  const auto row = current_collection(snapshot);
  return row && row->paused_until() <= now.unix_ns;
}

Writes unneeded_rows(const state::Snapshot& snapshot, WallTime stored_before) {
  Writes writes;
  for (const auto& [space, blobs] : blobs_by_namespace(snapshot)) {
    Digests live;
    for (const schema::ContentTag& tag : tables::kContentTags.list(snapshot, space + "/")) live.insert(tag.digest());
    for (const schema::ContentBlob& blob : blobs) {
      if (blob.stored_at() >= stored_before.unix_ns) live.insert(blob.digest());
    }

    // Reading all jobs takes longest, so it is left out where it cannot matter.
    const auto is_live = [&](const schema::ContentBlob& blob) { return live.contains(blob.digest()); };
    live = with_referrers(snapshot, space, blobs, std::move(live));
    if (std::ranges::all_of(blobs, is_live)) continue;
    live.merge(roots_of_jobs(snapshot, space));
    live = with_referrers(snapshot, space, blobs, std::move(live));

    for (const schema::ContentBlob& blob : blobs) {
      if (!is_live(blob)) writes.push_back(erase_blob(snapshot, blob));
    }
  }
  return writes;
}

uint64_t kept_pull_bytes(const state::Snapshot& snapshot) {
  uint64_t bytes = 0;
  tables::kContentBlobs.each(snapshot, "", [&](const state::ItemView&, const schema::ContentBlob& blob) {
    if (!blob.pushed()) bytes += blob.size();
  });
  return bytes;
}

Writes excess_pulls(const state::Snapshot& snapshot, uint64_t limit, Needed needed) {
  uint64_t bytes = kept_pull_bytes(snapshot);
  if (bytes <= limit) return {};

  std::vector<std::pair<bool, schema::ContentBlob>> pulls;  // with whether a job needs it
  for (const auto& [space, blobs] : blobs_by_namespace(snapshot)) {
    const Digests in_use = with_references(snapshot, space, roots_of_jobs(snapshot, space));
    for (const schema::ContentBlob& blob : blobs) {
      if (!blob.pushed()) pulls.emplace_back(in_use.contains(blob.digest()), blob);
    }
  }
  std::ranges::stable_sort(pulls, {}, [](const auto& pull) { return std::pair(pull.first, pull.second.stored_at()); });

  Writes writes;
  for (const auto& [is_needed, blob] : pulls) {
    if (bytes <= limit || (is_needed && needed == Needed::kStay)) break;
    bytes -= blob.size();
    writes.push_back(erase_blob(snapshot, blob));
  }
  return writes;
}

Outcome<Writes> removal_writes(const state::Snapshot& snapshot, std::string_view space,
                               const schema::ContentRemoveRequest& request) {
  STEPPE_TRY(Removed removed, find_removed(snapshot, space, request.name()));
  const std::string digest = removed.blob.digest();
  if (removed.tag.empty() && !request.force()) STEPPE_TRY_VOID(check_unused(snapshot, space, digest));

  Writes writes;
  Digests roots = request.force() && removed.tag.empty() ? Digests() : roots_of_jobs(snapshot, space);
  for (const schema::ContentTag& tag : tables::kContentTags.list(snapshot, std::string(space) + "/")) {
    const bool is_named = removed.tag.empty() ? tag.digest() == digest : tag.tag() == removed.tag;
    if (is_named && tag.repository() == removed.repository)
      writes.push_back(tables::kContentTags.erase(tag_key(space, tag.repository(), tag.tag())));
    else roots.insert(tag.digest());
  }

  const Digests gone = request.only() ? Digests() : left_over(snapshot, space, removed, std::move(roots));
  for (const std::string& one : gone) {
    if (const auto blob = tables::kContentBlobs.find(snapshot, blob_key(space, one)))
      writes.push_back(erase_blob(snapshot, *blob));
  }
  if (!removed.tag.empty() || gone.contains(digest)) return writes;

  auto& repositories = *removed.blob.mutable_repositories();
  repositories.erase(std::remove(repositories.begin(), repositories.end(), removed.repository), repositories.end());
  if (removed.repository.empty()) removed.blob.clear_artifact();
  const bool is_nameless = repositories.empty() && removed.blob.artifact().empty();
  writes.push_back(is_nameless ? erase_blob(snapshot, removed.blob)
                               : tables::kContentBlobs.put(blob_key(space, digest), removed.blob));
  return writes;
}

}  // namespace steppe::content
