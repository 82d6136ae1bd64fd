#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/lib/http_message/message.h"
#include "init/base/secret.h"

// Reads the paths and headers of the OCI distribution specification 1.1. Pure.
namespace steppe::content {

struct RegistryRoute {
  enum class Kind : uint8_t { kUnknown, kBase, kCatalog, kTags, kManifest, kBlob, kUploads, kUpload, kReferrers };

  Kind kind = Kind::kUnknown;
  std::string name = {};  // as the client has it: "NAMESPACE/REPOSITORY", or one word for the namespace "default"
  std::string reference = {};  // a tag, a digest or an upload's id

  // `path` is still percent-encoded.
  static RegistryRoute parse(std::string_view path);
  std::string space() const;
  std::string repository() const;
};

bool is_registry_path(std::string_view path);
// Whether the request's body is a part of a blob, which may have any size.
bool is_blob_upload(std::string_view method, std::string_view path);

// Returns the password of Basic authentication, or else the token that the API takes.
Secret registry_token(const http::Request& request);

struct ByteRange {
  uint64_t first = 0, end = 0;
  friend bool operator==(const ByteRange&, const ByteRange&) = default;
};
// Reads a Range header (RFC 9110, 14.1.2) of one range. Returns nothing if no byte of the file lies in it.
std::optional<ByteRange> requested_range(std::string_view header, uint64_t size);
// Reads the Content-Range of a chunk, which is "FIRST-LAST".
std::optional<ByteRange> chunk_range(std::string_view header);

}  // namespace steppe::content
