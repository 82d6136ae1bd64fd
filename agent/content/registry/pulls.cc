// The requests that read: "Pull" and "Content Discovery" of the specification.
#include <algorithm>
#include <format>

#include "agent/content/registry/exchange.h"
#include "agent/lib/content_names/content_names.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::content {
namespace {

using RouteKind = RegistryRoute::Kind;

constexpr std::string_view kIndexType = "application/vnd.oci.image.index.v1+json";

// A failure after the first piece leaves the body short, which the client sees.
io::Task<std::optional<http::Response>> send_range(const RegistryExchange& exchange, const schema::ContentBlob& blob,
                                                   ByteRange range, http::Response head) {
  schema::ContentReadRequest request;
  request.mutable_query()->set_namespace_(exchange.route.space());
  request.set_repository(pushed_repository(exchange.route.repository()));
  request.set_digest(blob.digest());

  do {
    request.set_offset(range.first);
    request.set_most(std::min<uint64_t>(kPieceBytes, range.end - range.first));
    const auto piece = co_await exchange.call<endpoint::Method::kContentRead>(request);
    if (!exchange.writer.answered()) {
      if (!piece.ok()) co_return exchange.refuse(piece.error(), kBlobUnknown, kDigestInvalid);
      if (const Result<> started = co_await exchange.writer.start(head.status, head.headers); !started.ok())
        co_return {};
    }
    if (request.most() == 0) break;
    if (!piece.ok() || (*piece)->data().empty()) co_return {};

    if (const Result<> sent = co_await exchange.writer.write((*piece)->data()); !sent.ok()) co_return {};
    range.first += (*piece)->data().size();
    request.mutable_query()->set_allow_stale(true);
  } while (range.first < range.end);

  (void)co_await exchange.writer.finish();
  co_return {};
}

void write_descriptor(json::Writer& out, const schema::ContentBlob& blob) {
  out.begin_object();
  for (const auto& [key, value] : {std::pair{"mediaType", &blob.media_type()},
                                   {"digest", &blob.digest()},
                                   {"artifactType", &blob.artifact_type()}}) {
    if (value->empty()) continue;
    out.key(key);
    out.text(*value);
  }
  out.key("size");
  out.unsigned_integer(blob.size());

  if (!blob.annotations().empty()) {
    out.key("annotations");
    out.begin_object();
    for (const auto& [key, value] : blob.annotations()) {
      out.key(key);
      out.text(value);
    }
    out.end_object();
  }
  out.end_object();
}

}  // namespace

io::Task<std::optional<http::Response>> get_file(const RegistryExchange& exchange) {
  const bool is_manifest = exchange.route.kind == RouteKind::kManifest;
  const std::string& reference = exchange.route.reference;
  if (!is_digest(reference) && (!is_manifest || reference.contains(':')))
    co_return exchange.refuse(kDigestInvalid, "a digest is sha256: and 64 hexadecimal digits in lower case");

  const RegistryExchange::Refusal unknown = is_manifest ? kManifestUnknown : kBlobUnknown;
  const auto found = co_await exchange.find(schema::ContentFindRequest::BLOB);
  if (!found.ok()) co_return exchange.refuse(found.error(), unknown, kNameInvalid);
  if ((*found)->blobs().empty() || (is_manifest && (*found)->blobs(0).media_type().empty()))
    co_return exchange.refuse(unknown, std::format("{} has no {}", exchange.route.name, reference));

  const schema::ContentBlob& blob = (*found)->blobs(0);
  http::Response head{.headers = {{"Content-Type", is_manifest ? blob.media_type() : "application/octet-stream"},
                                  {"Docker-Content-Digest", blob.digest()},
                                  {"ETag", std::format("\"{}\"", blob.digest())},
                                  {"Accept-Ranges", "bytes"}}};
  std::optional<ByteRange> range = ByteRange{0, blob.size()};
  if (const std::string asked = exchange.header("Range"); !asked.empty()) {
    range = requested_range(asked, blob.size());
    if (!range) co_return exchange.refuse({416, "SIZE_INVALID"}, std::format("the file has {} bytes", blob.size()));
    head.status = 206;
    head.headers.emplace_back("Content-Range",
                              std::format("bytes {}-{}/{}", range->first, range->end - 1, blob.size()));
  }
  head.headers.emplace_back("Content-Length", std::to_string(range->end - range->first));
  if (exchange.request.method == "GET") co_return co_await send_range(exchange, blob, *range, std::move(head));

  if (const Result<> started = co_await exchange.writer.start(head.status, head.headers); started.ok())
    (void)co_await exchange.writer.finish();
  co_return {};
}

io::Task<http::Response> list_names(const RegistryExchange& exchange) {
  const bool of_tags = exchange.route.kind == RouteKind::kTags;
  const auto found =
      co_await exchange.find(of_tags ? schema::ContentFindRequest::TAGS : schema::ContentFindRequest::REPOSITORIES);
  if (!found.ok()) co_return exchange.refuse(found.error(), kNameUnknown, kNameInvalid);
  if (exchange.route.kind == RouteKind::kBase) co_return http::Response::json("{}");

  if (of_tags && (*found)->names().empty())
    co_return exchange.refuse(kNameUnknown, exchange.route.name + " has no tags");

  const http::Query& query = exchange.request.query;
  const Result<uint64_t> most = query.has("n") ? parse_uint(query.value("n")) : Result<uint64_t>(UINT64_MAX);
  if (!most.ok()) co_return exchange.refuse({400, "UNSUPPORTED"}, "n must be a whole number");

  std::vector<std::string> names((*found)->names().begin(), (*found)->names().end());
  std::erase_if(names, [last = query.value("last")](const std::string& name) { return name <= last; });
  const bool has_more = names.size() > *most;
  if (has_more) names.resize(*most);

  std::string body;
  json::Writer out(&body);
  out.begin_object();
  if (of_tags) {
    out.key("name");
    out.text(exchange.route.name);
  }
  out.key(of_tags ? "tags" : "repositories");
  out.begin_array();
  for (const std::string& name : names) out.text(name);
  out.end_array();
  out.end_object();

  http::Response response = http::Response::json(std::move(body));
  if (has_more && !names.empty()) {
    const std::string path = of_tags ? exchange.route.name + "/tags/list" : "_catalog";
    response.headers.emplace_back(
        "Link", std::format("</v2/{}?n={}&last={}>; rel=\"next\"", path, *most, http::percent_encode(names.back())));
  }
  co_return response;
}

io::Task<http::Response> list_referrers(const RegistryExchange& exchange) {
  if (!is_digest(exchange.route.reference))
    co_return exchange.refuse(kDigestInvalid, "the subject is no SHA-256 digest");
  const auto found = co_await exchange.find(schema::ContentFindRequest::REFERRERS);
  if (!found.ok()) co_return exchange.refuse(found.error(), kNameUnknown, kNameInvalid);

  const std::string type = exchange.request.query.value("artifactType");
  http::Response response{.headers = {{"Content-Type", std::string(kIndexType)}}};
  if (!type.empty()) response.headers.emplace_back("OCI-Filters-Applied", "artifactType");

  response.body = std::format(R"({{"schemaVersion":2,"mediaType":"{}","manifests":)", kIndexType);
  json::Writer out(&response.body);
  out.begin_array();
  for (const schema::ContentBlob& blob : (*found)->blobs()) {
    if (type.empty() || blob.artifact_type() == type) write_descriptor(out, blob);
  }
  out.end_array();
  response.body += "}";
  co_return response;
}

}  // namespace steppe::content
