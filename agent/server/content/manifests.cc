#include "agent/server/content/manifests.h"

#include <algorithm>
#include <format>

#include "agent/fetch/registry/reference.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/text.h"

namespace steppe::content {
namespace {

constexpr std::string_view kDockerManifest = "application/vnd.docker.distribution.manifest.v2+json";
constexpr std::string_view kDockerIndex = "application/vnd.docker.distribution.manifest.list.v2+json";

// These bound a row, which is in Raft's log.
constexpr int kMaxReferences = 1024;
constexpr size_t kMaxDescriptionBytes = 16 << 10;

Result<> add_reference(const schema::OciDescriptor& descriptor, DescribedManifest& out) {
  if (!is_digest(descriptor.digest()))
    return {Code::kInvalid, std::format("\"{:.80}\" is no SHA-256 digest", to_utf8(descriptor.digest()))};

  // A layer with URLs may not be distributed, so it is not pushed.
  if (!descriptor.urls().empty()) return {};
  out.row.add_references(descriptor.digest());
  out.sizes.push_back(descriptor.size());
  return {};
}

Result<> add_subject(const schema::OciManifest& manifest, schema::ContentBlob& row) {
  if (!is_digest(manifest.subject().digest())) return {Code::kInvalid, "the subject has no SHA-256 digest"};
  row.set_subject(manifest.subject().digest());
  row.set_artifact_type(manifest.artifact_type().empty() ? manifest.config().media_type() : manifest.artifact_type());
  *row.mutable_annotations() = manifest.annotations();

  size_t bytes = row.artifact_type().size();
  for (const auto& [key, value] : row.annotations()) bytes += key.size() + value.size() + 1;
  if (bytes > kMaxDescriptionBytes) return {Code::kInvalid, "the annotations of a referrer may have 16 KiB at most"};
  return {};
}

}  // namespace

Result<DescribedManifest> describe_manifest(std::string_view text, std::string_view media_type) {
  schema::OciManifest manifest;
  if (!trim(text).starts_with('{')) return {Code::kInvalid, "the manifest is not a JSON object"};
  if (const Result<> read = schema::read_json(text, &manifest); !read.ok())
    return {Code::kInvalid, "the manifest cannot be read: " + to_utf8(read.error().message().substr(0, 300))};
  if (manifest.schema_version() != 2) return {Code::kInvalid, "only manifests with schemaVersion 2 are stored"};

  std::string type(manifest.media_type().empty() ? media_type : manifest.media_type());
  if (type.empty()) type = manifest.has_config() ? kOciManifest : kOciIndex;
  const bool is_index = type == kOciIndex || type == kDockerIndex;
  if (!is_index && type != kOciManifest && type != kDockerManifest)
    return {Code::kInvalid, "the media type is not that of an OCI or Docker manifest or index"};
  if (manifest.manifests_size() + manifest.layers_size() > kMaxReferences)
    return {Code::kInvalid, std::format("a manifest may list {} entries at most", kMaxReferences)};

  DescribedManifest out;
  out.row.set_digest(registry::digest_of(text));
  out.row.set_size(text.size());
  out.row.set_media_type(type);
  if (!is_index) STEPPE_TRY_VOID(add_reference(manifest.config(), out).wrap("config"));
  for (const schema::OciDescriptor& entry : is_index ? manifest.manifests() : manifest.layers())
    STEPPE_TRY_VOID(add_reference(entry, out));
  if (manifest.has_subject()) STEPPE_TRY_VOID(add_subject(manifest, out.row));
  return out;
}

}  // namespace steppe::content
