#pragma once

#include <string_view>
#include <vector>

#include "agent/schema/content.pb.h"
#include "init/base/result.h"

// What the store reads of a manifest or an index (OCI image specification, and Docker's version 2). Pure.
namespace steppe::content {

inline constexpr std::string_view kOciManifest = "application/vnd.oci.image.manifest.v1+json";
inline constexpr std::string_view kOciIndex = "application/vnd.oci.image.index.v1+json";

struct DescribedManifest {
  schema::ContentBlob row;  // has the digest, the size and the fields of a manifest
  std::vector<uint64_t> sizes;  // of its references
};

// `media_type` counts if the document names none. Only the four types of these specifications are taken, because the
// registry answers with that type from the origin of the UI.
Result<DescribedManifest> describe_manifest(std::string_view text, std::string_view media_type);

}  // namespace steppe::content
