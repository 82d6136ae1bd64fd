#include "agent/fetch/registry/registry_client.h"

#include <algorithm>
#include <format>

#include "agent/fetch/registry/credentials.h"
#include "agent/fetch/registry/reference.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::registry {
namespace {

using client::Url;

constexpr std::string_view kAccepted =
    "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
    "application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json, "
    "*/*";
constexpr uint64_t kLongestRetryAfter = 120;
constexpr int kMaxIndexDepth = 3;

std::string query_escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    out +=
        std::isalnum(byte) != 0 || c == '-' || c == '.' || c == '_' ? std::string(1, c) : std::format("%{:02X}", byte);
  }
  return out;
}

// Without an HTTP status the registry was not reached; a certificate that does not hold is no refusal of the registry's.
Error classified(const Error& error, int status) {
  if (status >= 300 || error.code() == Code::kExhausted) {
    return error.code() == Code::kExhausted ? Error(Code::kInvalid, error.message()) : error;
  }
  return {error.code() == Code::kDenied ? Code::kInvalid : Code::kUnavailable, error.message()};
}

std::string basic_authorization(const Credentials& credentials) {
  return "Basic " + base64(as_bytes(credentials.username + ":" + credentials.password.reveal()));
}

// The distribution project's "Token Authentication Specification", and its OAuth 2 form for an identity token.
Result<client::HttpGetRequest> token_request(const Challenge& challenge, const Credentials& credentials) {
  client::HttpGetRequest request{.max_body = Bytes::mib(1)};
  std::string form = "service=" + query_escaped(challenge.service);
  if (credentials.username == kIdentityTokenUser) {
    STEPPE_TRY(request.url, Url::parse(challenge.realm));
    request.method = "POST";
    request.headers["Content-Type"] = "application/x-www-form-urlencoded";
    request.body = std::format("{}&scope={}&client_id=steppe&grant_type=refresh_token&refresh_token={}", form,
                               query_escaped(challenge.scope), query_escaped(credentials.password.reveal()));
    return request;
  }

  for (const std::string_view scope : split(challenge.scope, ' ')) form += "&scope=" + query_escaped(scope);
  STEPPE_TRY(request.url, Url::parse(challenge.realm + (challenge.realm.contains('?') ? '&' : '?') + form));
  if (!credentials.empty()) request.headers["Authorization"] = basic_authorization(credentials);
  return request;
}

}  // namespace

struct RegistryClient::Transfer {
  std::string path;
  std::string method = "GET";
  uint64_t limit = 0;
  std::function<Result<>(ByteView)> take;
  uint64_t have = 0;
  // Of the last answer.
  int status = 0;
  Url from;
  bool redirected = false;  // to another origin
  std::string challenge, digest;
  uint64_t retry_after_s = 0;
  Result<> taken;
};

void RegistryClient::prepare(client::HttpGetRequest& request) {
  request.insecure = endpoint_.skip_verify;
  request.idle = {&loop_, patience_.idle};
  request.connections = &connections_;
  request.explain_refusal = [this](std::string_view body) {
    // The reason goes into an event, and a registry may quote what it was sent.
    const std::string_view header = endpoint_.authorization.reveal();
    const std::string_view secrets[] = {endpoint_.password.reveal(), header.substr(header.find(' ') + 1)};
    const auto quoted = [&](std::string_view secret) { return !secret.empty() && body.contains(secret); };
    return std::ranges::any_of(secrets, quoted) ? "" : refusal_reason(body);
  };
}

io::Task<Result<>> RegistryClient::get_once(Transfer& transfer) {
  client::HttpGetRequest request;
  STEPPE_CO_TRY(request.url,
                Url::parse(std::format("{}/v2/{}/{}", endpoint_.url, endpoint_.repository, transfer.path)));
  prepare(request);
  request.method = transfer.method;
  request.max_body = Bytes{transfer.limit};
  request.redirect_target = moved_to_;
  if (!endpoint_.authorization.empty()) request.headers["Authorization"] = endpoint_.authorization.reveal();
  request.public_headers["Accept"] = kAccepted;
  if (transfer.have > 0) request.public_headers["Range"] = std::format("bytes={}-", transfer.have);
  transfer.status = 0;
  uint64_t position = 0;
  request.on_head = [&transfer, &position, own = request.url](const Url& from, int status,
                                                              const client::HttpHeaders& headers) {
    const auto header = [&](const char* name) { return headers.contains(name) ? headers.at(name) : ""; };
    transfer.status = status;
    transfer.from = from;
    transfer.redirected = !from.same_origin(own);
    transfer.challenge = header("www-authenticate");
    transfer.digest = header("docker-content-digest");
    transfer.retry_after_s = std::min(parse_uint(header("retry-after")).value_or(0), kLongestRetryAfter);
    position = status == 206 ? transfer.have : 0;
  };
  // A server that ignores Range sends again what we have.
  auto take = [&transfer, &position](ByteView bytes) {
    const uint64_t known = std::min<uint64_t>(transfer.have - std::min(position, transfer.have), bytes.size());
    position += bytes.size();
    transfer.have += bytes.size() - known;
    if (transfer.have > transfer.limit)
      transfer.taken = Error(Code::kInvalid, "the registry sends more than the manifest says");
    else if (known < bytes.size()) transfer.taken = transfer.take(bytes.subspan(known));
    return transfer.taken;
  };
  const auto answer = co_await client::http_get(connector_, std::move(request), take, {});
  if (!transfer.taken.ok()) co_return transfer.taken;
  co_return answer.ok() ? Result<>() : classified(answer.error(), transfer.status);
}

io::Task<Result<>> RegistryClient::get(Transfer& transfer) {
  bool with_registry = false, with_target = false;  // authenticated
  for (int tries = 1;; ++tries) {
    const uint64_t before = transfer.have;
    Result<> done = co_await get_once(transfer);
    if (done.ok() || !transfer.taken.ok()) co_return done;
    if (transfer.have > before) {
      tries = 0;
      with_registry = with_target = false;  // the token may have expired meanwhile
    }

    bool& authenticated = transfer.redirected ? with_target : with_registry;
    if (transfer.status == 401 && !authenticated && !transfer.challenge.empty()) {
      done = co_await authenticate(transfer);
      authenticated = done.ok();
      if (authenticated) {
        --tries;
        continue;
      }
    }
    if (done.error().code() != Code::kUnavailable || tries >= patience_.tries) co_return done;
    const Duration pause = std::max<Duration>(std::chrono::seconds(transfer.status == 0 ? 0 : transfer.retry_after_s),
                                              std::chrono::milliseconds(125 << std::min(tries, 6)));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, pause, {}));
  }
}

io::Task<Result<>> RegistryClient::authenticate(const Transfer& transfer) {
  // Whom the registry redirects to gets no credentials, not by way of a challenge either.
  Credentials credentials;
  if (!transfer.redirected) credentials = {endpoint_.username, endpoint_.password};
  if (!credentials.empty()) endpoint_.credentials_sent = true;

  const std::string asker = transfer.redirected ? transfer.from.shown() : endpoint_.url;
  Challenge challenge = parse_challenge(transfer.challenge);
  if (challenge.scheme != "bearer") {
    if (credentials.empty()) co_return Error(Code::kDenied, asker + " asks for a user name and password");
    endpoint_.authorization = Secret(basic_authorization(credentials));
    co_return Result<>();
  }

  // Behind a proxy or a redirect, the repository may have another name.
  if (!challenge.scope.contains("repository:"))
    challenge.scope = std::format("repository:{}:pull", endpoint_.repository);
  auto request = token_request(challenge, credentials);
  if (!request.ok() || (request->url.scheme != "https" && request->url.scheme != transfer.from.scheme)) {
    co_return Error(Code::kInvalid, asker + " names a token service that is no https URL");
  }

  STEPPE_CO_TRY(const std::string token, co_await fetch_token(*std::move(request)));
  if (transfer.redirected) {
    moved_to_ = transfer.from;
    moved_to_.authorization = "Bearer " + token;
  } else {
    endpoint_.authorization = Secret("Bearer " + token);
  }
  co_return Result<>();
}

io::Task<Result<std::string>> RegistryClient::fetch_token(client::HttpGetRequest request) {
  const std::string service = request.url.shown();
  prepare(request);
  int status = 0;
  request.on_head = [&status](const Url&, int answered, const client::HttpHeaders&) { status = answered; };
  std::string body;
  auto take = [&body](ByteView bytes) {
    body += as_text(bytes);
    return Result<>();
  };
  const auto answer = co_await client::http_get(connector_, std::move(request), take, {});
  if (!answer.ok()) co_return classified(answer.error(), status);

  schema::RegistryToken granted;
  if (!schema::read_json(body, &granted).ok())  // its error could quote a token
    co_return Error(Code::kInvalid, service + " answered without a token: it is no token service");
  const std::string& token = granted.token().empty() ? granted.access_token() : granted.token();
  if (token.empty() || std::ranges::any_of(token, [](unsigned char c) { return c <= ' ' || c >= 0x7f; })) {
    co_return Error(Code::kInvalid, service + " answered without a token");
  }
  co_return token;
}

io::Task<Result<bool>> RegistryClient::is_unchanged(std::string reference, std::string digest) {
  Transfer transfer{.path = "manifests/" + reference, .method = "HEAD"};
  const Result<> done = co_await get(transfer);
  if (!done.ok() && transfer.status == 0) co_return done.error();
  co_return done.ok() && (transfer.digest == digest || reference == digest);
}

io::Task<Result<std::string>> RegistryClient::get_document(std::string path, std::string digest) {
  std::string text;
  Transfer transfer{.path = std::move(path), .limit = kMaxDocument.count};
  transfer.take = [&text](ByteView bytes) {
    text += as_text(bytes);
    return Result<>();
  };
  STEPPE_CO_TRY_VOID(co_await get(transfer));
  if (digest.empty() || digest_of(text) == digest) co_return documents_.emplace_back(std::move(text));
  co_return Error(Code::kCorrupt, std::format("the registry sent {} in place of {}", digest_of(text), digest));
}

io::Task<Result<Image>> RegistryClient::resolve(std::string reference) {
  const Platform platform = Platform::of_this_machine();
  std::string first_digest;
  for (int depth = 0; depth <= kMaxIndexDepth; ++depth) {
    const std::string digest = is_digest(reference) ? reference : "";
    STEPPE_CO_TRY(const std::string text, co_await get_document("manifests/" + reference, digest));
    if (depth == 0) first_digest = digest_of(text);
    STEPPE_CO_TRY(Manifest manifest, parse_manifest(text, platform));
    reference = manifest.next;
    if (!reference.empty()) continue;
    STEPPE_CO_TRY(const std::string configuration, co_await get_document("blobs/" + manifest.config, manifest.config));
    STEPPE_CO_TRY(Image image, parse_configuration(configuration, std::move(manifest.layers), platform));
    image.digest = first_digest;
    co_return image;
  }
  co_return Error(Code::kInvalid, "the image's indexes are nested more than 3 deep");
}

io::Task<Result<>> RegistryClient::read_blob(Layer layer, std::function<Result<>(ByteView)> take,
                                             client::PartialFile* kept) {
  if (!is_digest(layer.digest)) co_return Error(Code::kInvalid, "the layer has no digest");
  upgrade::Sha256 sum;
  Transfer transfer{.path = "blobs/" + layer.digest, .limit = layer.size};
  const auto pass_on = [&](ByteView bytes) {
    sum.add(bytes);
    return take(bytes);
  };

  if (kept != nullptr) {
    STEPPE_CO_TRY_VOID(kept->version() == layer.digest ? kept->replay(pass_on) : kept->start_over(layer.digest));
    transfer.have = kept->size();
  }
  // The copy is only a saving, so it ends where the link is fast or the disk is full.
  transfer.take = [&](ByteView bytes) {
    if (kept != nullptr && (kept->is_fast() || !kept->append(bytes).ok())) kept = nullptr;
    return pass_on(bytes);
  };
  if (transfer.have < layer.size) STEPPE_CO_TRY_VOID(co_await get(transfer));

  STEPPE_CO_TRY(const upgrade::Digest found, sum.finish());
  if ("sha256:" + hex(found) == layer.digest) co_return Result<>();
  co_return Error(Code::kCorrupt, std::format("its digest is wrong: the registry sent sha256:{}", hex(found)));
}

}  // namespace steppe::registry
