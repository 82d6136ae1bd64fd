#include "agent/content/registry/route.h"

#include <algorithm>

#include "agent/http/api.h"
#include "agent/lib/url/percent_encoding.h"
#include "init/base/text.h"

namespace steppe::content {

bool is_registry_path(std::string_view path) { return path == "/v2" || path.starts_with("/v2/"); }

// A repository's name may hold the words "blobs" and "manifests", so the path is read from its end.
RegistryRoute RegistryRoute::parse(std::string_view path) {
  const std::string decoded = percent_decode(path).value_or("");
  if (decoded == "/v2" || decoded == "/v2/") return {.kind = Kind::kBase};
  if (decoded == "/v2/_catalog") return {.kind = Kind::kCatalog};
  if (!decoded.starts_with("/v2/")) return {};

  const std::string_view rest = std::string_view(decoded).substr(4);
  const size_t slash = rest.rfind('/');
  if (slash == std::string_view::npos) return {};
  const std::string_view head = rest.substr(0, slash), last = rest.substr(slash + 1);
  const auto named = [&](Kind kind, std::string_view suffix, std::string_view reference) {
    return RegistryRoute{kind, std::string(head.substr(0, head.size() - suffix.size())), std::string(reference)};
  };

  if (head.ends_with("/blobs/uploads"))
    return named(last.empty() ? Kind::kUploads : Kind::kUpload, "/blobs/uploads", last);
  if (last.empty()) return {};
  if (head.ends_with("/blobs"))
    return last == "uploads" ? named(Kind::kUploads, "/blobs", "") : named(Kind::kBlob, "/blobs", last);
  if (head.ends_with("/manifests")) return named(Kind::kManifest, "/manifests", last);
  if (head.ends_with("/referrers")) return named(Kind::kReferrers, "/referrers", last);
  if (head.ends_with("/tags") && last == "list") return named(Kind::kTags, "/tags", "");
  return {};
}

std::string RegistryRoute::space() const { return name.contains('/') ? name.substr(0, name.find('/')) : "default"; }
std::string RegistryRoute::repository() const { return name.contains('/') ? name.substr(name.find('/') + 1) : name; }

bool is_blob_upload(std::string_view method, std::string_view path) {
  if (!is_registry_path(path) || (method != "POST" && method != "PATCH" && method != "PUT")) return false;
  const RegistryRoute::Kind kind = RegistryRoute::parse(path).kind;
  return kind == RegistryRoute::Kind::kUploads || kind == RegistryRoute::Kind::kUpload;
}

Secret registry_token(const http::Request& request) {
  constexpr std::string_view kBasic = "basic ";
  const std::string* header = http::find_header(request.headers, "Authorization");
  if (header == nullptr || !equals_ignoring_case(std::string_view(*header).substr(0, kBasic.size()), kBasic))
    return http::Api::token_in(request);

  const std::string pair = unbase64(trim(std::string_view(*header).substr(kBasic.size()))).value_or("");
  return Secret(pair.contains(':') ? std::string(trim(std::string_view(pair).substr(pair.find(':') + 1))) : "");
}

std::optional<ByteRange> chunk_range(std::string_view header) {
  const size_t dash = header.find('-');
  if (dash == std::string_view::npos) return std::nullopt;

  const Result<uint64_t> first = parse_uint(header.substr(0, dash)), last = parse_uint(header.substr(dash + 1));
  if (!first.ok() || !last.ok() || *last < *first || *last == UINT64_MAX) return std::nullopt;
  return ByteRange{*first, *last + 1};
}

std::optional<ByteRange> requested_range(std::string_view header, uint64_t size) {
  constexpr std::string_view kUnit = "bytes=";
  if (!header.starts_with(kUnit)) return std::nullopt;
  header.remove_prefix(kUnit.size());

  std::optional<ByteRange> range = chunk_range(header);
  if (header.starts_with('-')) {
    if (const auto count = parse_uint(header.substr(1)); count.ok()) range = {size - std::min(size, *count), size};
  } else if (header.ends_with('-')) {
    if (const auto first = parse_uint(header.substr(0, header.size() - 1)); first.ok()) range = {*first, size};
  }

  if (!range || range->first >= size) return std::nullopt;
  return ByteRange{range->first, std::min(range->end, size)};
}

}  // namespace steppe::content
