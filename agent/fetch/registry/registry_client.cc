#include "agent/fetch/registry/registry_client.h"

#include <algorithm>
#include <format>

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

}  // namespace

struct RegistryClient::Transfer {
  std::string path;
  uint64_t limit = 0;
  std::function<Result<>(ByteView)> take;
  uint64_t have = 0;
  // Of the last answer.
  int status = 0;
  std::string challenge;
  uint64_t retry_after_s = 0;
  Result<> taken;
};

io::Task<Result<>> RegistryClient::get_once(Transfer& transfer) {
  client::HttpGetRequest request;
  STEPPE_CO_TRY(request.url,
                Url::parse(std::format("{}/v2/{}/{}", endpoint_.url, endpoint_.repository, transfer.path)));
  request.insecure = endpoint_.skip_verify;
  request.max_body = Bytes{transfer.limit};
  request.idle = {&loop_, patience_.idle};
  if (!endpoint_.authorization.empty()) request.headers["Authorization"] = endpoint_.authorization.reveal();
  request.public_headers["Accept"] = kAccepted;
  if (transfer.have > 0) request.public_headers["Range"] = std::format("bytes={}-", transfer.have);
  transfer.status = 0;
  uint64_t position = 0;
  request.on_head = [&transfer, &position, own = request.url](const Url& from, int status,
                                                              const client::HttpHeaders& headers) {
    const auto header = [&](const char* name) { return headers.contains(name) ? headers.at(name) : ""; };
    transfer.status = status;
    // Whom the registry redirects to gets no credentials, not by way of a challenge either.
    transfer.challenge = from.same_origin(own) ? header("www-authenticate") : "";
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
  bool authenticated = false;
  for (int tries = 1;; ++tries) {
    const uint64_t before = transfer.have;
    Result<> done = co_await get_once(transfer);
    if (done.ok() || !transfer.taken.ok()) co_return done;
    if (transfer.have > before) {
      tries = 0;
      authenticated = false;  // the token may have expired meanwhile
    }
    if (transfer.status == 401 && !authenticated && !transfer.challenge.empty()) {
      done = co_await authenticate(parse_challenge(transfer.challenge));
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

io::Task<Result<>> RegistryClient::authenticate(Challenge challenge) {
  const bool known = !endpoint_.username.empty() || !endpoint_.password.empty();
  const std::string basic = "Basic " + base64(as_bytes(endpoint_.username + ":" + endpoint_.password.reveal()));
  endpoint_.credentials_sent = known;
  if (challenge.scheme != "bearer") {
    if (!known) co_return Error(Code::kDenied, endpoint_.url + " asks for a user name and password");
    endpoint_.authorization = Secret(basic);
    co_return Result<>();
  }
  const auto realm = Url::parse(std::format("{}{}service={}&scope={}", challenge.realm,
                                            challenge.realm.contains('?') ? '&' : '?', query_escaped(challenge.service),
                                            query_escaped(std::format("repository:{}:pull", endpoint_.repository))));
  if (!realm.ok() || (realm->scheme != "https" && (realm->scheme != "http" || endpoint_.url.starts_with("https")))) {
    co_return Error(Code::kInvalid, endpoint_.url + " names a token service that is no https URL");
  }
  client::HttpGetRequest request{.url = *realm, .insecure = endpoint_.skip_verify, .max_body = Bytes::mib(1)};
  if (known) request.headers["Authorization"] = basic;
  request.idle = {&loop_, patience_.idle};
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
    co_return Error(Code::kInvalid, realm->shown() + " answered without a token: it is no token service");
  const std::string& token = granted.token().empty() ? granted.access_token() : granted.token();
  if (token.empty() || std::ranges::any_of(token, [](unsigned char c) { return c <= ' ' || c >= 0x7f; })) {
    co_return Error(Code::kInvalid, realm->shown() + " answered without a token");
  }
  endpoint_.authorization = Secret("Bearer " + token);
  co_return Result<>();
}

io::Task<Result<std::string>> RegistryClient::get_document(std::string path, std::string digest) {
  std::string text;
  Transfer transfer{.path = std::move(path), .limit = kMaxDocument.count};
  transfer.take = [&text](ByteView bytes) {
    text += as_text(bytes);
    return Result<>();
  };
  STEPPE_CO_TRY_VOID(co_await get(transfer));
  if (digest.empty() || digest_of(text) == digest) co_return text;
  co_return Error(Code::kCorrupt, std::format("the registry sent {} in place of {}", digest_of(text), digest));
}

io::Task<Result<Image>> RegistryClient::resolve(std::string reference) {
  const Platform platform = Platform::of_this_machine();
  for (int depth = 0; depth <= kMaxIndexDepth; ++depth) {
    const std::string digest = is_digest(reference) ? reference : "";
    STEPPE_CO_TRY(const std::string text, co_await get_document("manifests/" + reference, digest));
    STEPPE_CO_TRY(Manifest manifest, parse_manifest(text, platform));
    reference = manifest.next;
    if (!reference.empty()) continue;
    STEPPE_CO_TRY(const std::string configuration, co_await get_document("blobs/" + manifest.config, manifest.config));
    co_return parse_configuration(configuration, std::move(manifest.layers), platform);
  }
  co_return Error(Code::kInvalid, "the image's indexes are nested more than 3 deep");
}

io::Task<Result<>> RegistryClient::read_blob(Layer layer, std::function<Result<>(ByteView)> take) {
  if (!is_digest(layer.digest)) co_return Error(Code::kInvalid, "the layer has no digest");
  upgrade::Sha256 sum;
  Transfer transfer{.path = "blobs/" + layer.digest, .limit = layer.size};
  transfer.take = [&](ByteView bytes) {
    sum.add(bytes);
    return take(bytes);
  };
  STEPPE_CO_TRY_VOID(co_await get(transfer));
  STEPPE_CO_TRY(const upgrade::Digest found, sum.finish());
  if ("sha256:" + hex(found) == layer.digest) co_return Result<>();
  co_return Error(Code::kCorrupt, std::format("its digest is wrong: the registry sent sha256:{}", hex(found)));
}

}  // namespace steppe::registry
