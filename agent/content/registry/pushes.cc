// The requests that write: "Push" and "Content Management" of the specification.
#include <algorithm>
#include <array>
#include <format>

#include "agent/content/registry/exchange.h"
#include "agent/lib/content_names/content_names.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {
namespace {

using endpoint::Method;
using endpoint::Outcome;

schema::ContentWriteRequest piece_of(const RegistryExchange& exchange, const std::string& upload_id) {
  schema::ContentWriteRequest request;
  request.mutable_write()->set_namespace_(exchange.route.space());
  request.set_upload_id(upload_id);
  return request;
}

schema::ContentWriteRequest first_piece_of(const RegistryExchange& exchange) {
  std::array<std::byte, 16> id{};
  exchange.rng.fill(id);
  schema::ContentWriteRequest request = piece_of(exchange, hex(id));
  request.set_begin(true);
  return request;
}

schema::ContentCommitRequest commit_of(const RegistryExchange& exchange, std::string digest) {
  schema::ContentCommitRequest request;
  request.mutable_write()->set_namespace_(exchange.route.space());
  request.set_repository(exchange.route.repository());
  request.set_digest(std::move(digest));
  return request;
}

http::Response upload_state(const RegistryExchange& exchange, int status, const std::string& id, uint64_t arrived) {
  return {.status = status,
          .headers = {{"Location", std::format("/v2/{}/blobs/uploads/{}", exchange.route.name, id)},
                      {"Range", std::format("0-{}", std::max<uint64_t>(arrived, 1) - 1)},
                      {"Docker-Upload-UUID", id}}};
}

http::Response created(const RegistryExchange& exchange, std::string_view kind, const std::string& digest) {
  return {.status = 201,
          .headers = {{"Location", std::format("/v2/{}/{}/{}", exchange.route.name, kind, digest)},
                      {"Docker-Content-Digest", digest}}};
}

// Returns an empty piece at the body's end. Of a body that is cut, the rest of the piece is dropped.
io::Task<Result<std::string>> next_piece(http::ResponseWriter& writer) {
  std::string piece;
  while (piece.size() < kPieceBytes) {
    STEPPE_CO_TRY(const std::string more, co_await writer.read_body());
    if (more.empty()) break;
    if (piece.empty()) piece.reserve(kPieceBytes + more.size());
    piece += more;
  }
  co_return piece;
}

io::Task<void> write_piece(const RegistryExchange& exchange, const schema::ContentWriteRequest& request,
                           Outcome<>& outcome) {
  const auto reply = co_await exchange.call<Method::kContentWrite>(request);
  if (!reply.ok()) outcome = reply.error();
  else if ((*reply)->offset() != request.offset() + request.data().size())
    outcome = endpoint::bad_request("another request writes to this upload");
}

// The next piece is received while the last is written. Returns the upload's size.
io::Task<Outcome<uint64_t>> pass_body_on(const RegistryExchange& exchange, schema::ContentWriteRequest request) {
  Result<std::string> piece = co_await next_piece(exchange.writer);
  while (piece.ok() && !piece->empty()) {
    request.set_data(*std::move(piece));
    Outcome<> written;
    io::Scope writing(exchange.loop);
    writing.spawn(write_piece(exchange, request, written));
    piece = co_await next_piece(exchange.writer);
    co_await writing.join();

    STEPPE_CO_TRY_VOID(written);
    request.set_offset(request.offset() + request.data().size());
  }
  if (!piece.ok()) co_return endpoint::bad_request("the request was cut: the upload can go on from its last piece");
  co_return request.offset();
}

// Returns the id of an upload that has the text.
io::Task<Outcome<std::string>> upload_text(const RegistryExchange& exchange, const std::string& text) {
  schema::ContentWriteRequest request = first_piece_of(exchange);
  for (size_t offset = 0; offset < text.size(); offset += kPieceBytes) {
    request.set_offset(offset);
    request.set_data(text.substr(offset, kPieceBytes));
    STEPPE_CO_TRY_VOID(co_await exchange.call<Method::kContentWrite>(request));
  }
  co_return request.upload_id();
}

// Appends the request's body, and with a digest completes the upload.
io::Task<http::Response> take_body(const RegistryExchange& exchange, schema::ContentWriteRequest request,
                                   std::string digest) {
  const std::string id = request.upload_id();
  const auto refuse = [&](const endpoint::Failure& why) {
    return exchange.refuse(why, kUploadUnknown, kUploadInvalid);
  };
  const auto known = co_await exchange.call<Method::kContentWrite>(request);
  if (!known.ok()) co_return refuse(known.error());

  const uint64_t offset = (*known)->offset();
  const Result<uint64_t> length = parse_uint(exchange.header("Content-Length"));
  if (const std::string text = exchange.header("Content-Range"); !text.empty()) {
    const std::optional<ByteRange> range = chunk_range(text);
    if (!range || range->first != offset || (length.ok() && range->end - range->first != *length))
      co_return upload_state(exchange, 416, id, offset);
  }

  // What cannot fit is refused before it is sent.
  request.set_offset(offset);
  request.set_size(offset + std::min(length.value_or(0), kMaxFile.count + 1));
  if (request.size() > offset) {
    if (const auto fits = co_await exchange.call<Method::kContentWrite>(request); !fits.ok())
      co_return refuse(fits.error());
  }
  request.set_begin(false);
  const Outcome<uint64_t> arrived = co_await pass_body_on(exchange, std::move(request));
  if (!arrived.ok()) co_return refuse(arrived.error());
  if (digest.empty()) co_return upload_state(exchange, 202, id, *arrived);

  schema::ContentCommitRequest commit = commit_of(exchange, digest);
  commit.set_upload_id(id);
  const auto stored = co_await exchange.call<Method::kContentCommit>(commit);
  co_return stored.ok() ? created(exchange, "blobs", digest)
                        : exchange.refuse(stored.error(), kUploadUnknown, kDigestInvalid);
}

}  // namespace

io::Task<http::Response> begin_upload(const RegistryExchange& exchange) {
  const http::Query& query = exchange.request.query;
  if (query.has("digest") && !is_digest(query.value("digest")))
    co_return exchange.refuse(kDigestInvalid, "only SHA-256 digests are stored");

  // A mount finds only what this namespace has, whatever repository it names.
  if (is_digest(query.value("mount"))) {
    const schema::ContentCommitRequest mount = commit_of(exchange, query.value("mount"));
    const auto mounted = co_await exchange.call<Method::kContentCommit>(mount);
    if (mounted.ok()) co_return created(exchange, "blobs", mount.digest());
  }

  co_return co_await take_body(exchange, first_piece_of(exchange), query.value("digest"));
}

io::Task<http::Response> continue_upload(const RegistryExchange& exchange) {
  const std::string &method = exchange.request.method, &id = exchange.route.reference;
  schema::ContentWriteRequest request = piece_of(exchange, id);
  if (method == "PATCH") co_return co_await take_body(exchange, std::move(request), "");

  const std::string digest = exchange.request.query.value("digest");
  if (method == "PUT" && is_digest(digest)) co_return co_await take_body(exchange, std::move(request), digest);

  request.set_cancel(method == "DELETE" || method == "PUT");
  const auto reply = co_await exchange.call<Method::kContentWrite>(request);
  if (!reply.ok()) co_return exchange.refuse(reply.error(), kUploadUnknown, kUploadUnknown);
  if (method == "PUT") co_return exchange.refuse(kDigestInvalid, "the upload must end with its SHA-256 digest");
  co_return request.cancel() ? http::Response{.status = 204} : upload_state(exchange, 204, id, (*reply)->offset());
}

io::Task<http::Response> put_manifest(const RegistryExchange& exchange) {
  const std::string &reference = exchange.route.reference, &text = exchange.request.body;
  if (text.empty()) co_return exchange.refuse(kManifestInvalid, "the manifest is empty");
  const std::string digest = "sha256:" + hex(upgrade::sha256(as_bytes(text)));
  if (reference.contains(':') && reference != digest)
    co_return exchange.refuse(kDigestInvalid, "the manifest has the digest " + digest);

  schema::ContentCommitRequest request = commit_of(exchange, digest);
  const std::string type = exchange.header("Content-Type");
  request.set_media_type(to_utf8(trim(std::string_view(type).substr(0, type.find(';')))));
  if (reference != digest) request.set_tag(reference);
  if (text.size() <= kMaxManifestInCommit.count) {
    request.set_manifest(text);
  } else if (request.media_type().empty()) {
    co_return exchange.refuse(kManifestInvalid, "a manifest of this size needs a Content-Type");
  } else {
    const Outcome<std::string> id = co_await upload_text(exchange, text);
    if (!id.ok()) co_return exchange.refuse(id.error(), kNameUnknown, kManifestInvalid);
    request.set_upload_id(*id);
  }

  const auto stored = co_await exchange.call<Method::kContentCommit>(request);
  if (!stored.ok() && !request.upload_id().empty()) {
    schema::ContentWriteRequest end = piece_of(exchange, request.upload_id());
    end.set_cancel(true);
    (void)co_await exchange.call<Method::kContentWrite>(end);
  }
  if (!stored.ok()) co_return exchange.refuse(stored.error(), kNameUnknown, kManifestInvalid);
  http::Response response = created(exchange, "manifests", digest);
  if (!(*stored)->blob().subject().empty()) response.headers.emplace_back("OCI-Subject", (*stored)->blob().subject());
  co_return response;
}

io::Task<http::Response> delete_name(const RegistryExchange& exchange) {
  const bool is_manifest = exchange.route.kind == RegistryRoute::Kind::kManifest;
  const std::string& reference = exchange.route.reference;
  if (!is_digest(reference) && (!is_manifest || !is_tag(reference)))
    co_return exchange.refuse(kDigestInvalid, "the reference is neither a tag nor a SHA-256 digest");

  schema::ContentRemoveRequest request;
  request.mutable_write()->set_namespace_(exchange.route.space());
  request.set_name(pushed_repository(exchange.route.repository()) + (is_digest(reference) ? "@" : ":") + reference);
  request.set_only(true);

  const auto removed = co_await exchange.call<Method::kContentRemove>(request);
  if (removed.ok()) co_return http::Response{.status = 202};
  co_return exchange.refuse(removed.error(), is_manifest ? kManifestUnknown : kBlobUnknown, kNameInvalid);
}

}  // namespace steppe::content
