#include "agent/fetch/registry/registry_client.h"

#include <algorithm>
#include <format>

#include "agent/fetch/registry/credentials.h"
#include "agent/fetch/registry/endpoints.h"
#include "agent/fetch/registry/reference.h"
#include "agent/fetch/resuming_get.h"
#include "agent/fetch/retry_after.h"
#include "agent/lib/url/percent_encoding.h"
#include "agent/schema/codec.h"
#include "agent/schema/registry.pb.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::registry {
namespace {

constexpr std::string_view kAccepted =
    "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, "
    "application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json, "
    "*/*";
constexpr Duration kConnectLimit = std::chrono::seconds(30);
constexpr Duration kLongestSilentWait = std::chrono::seconds(5);
constexpr int kMaxIndexDepth = 3;

std::string basic_authorization(const Credentials& credentials) {
  return "Basic " + base64(as_bytes(credentials.username + ":" + credentials.password.reveal()));
}

// The distribution project's "Token Authentication Specification", and its OAuth 2 form for an identity token.
Result<client::HttpGetRequest> token_request(const Challenge& challenge, const Credentials& credentials) {
  client::HttpGetRequest request{.max_body = Bytes::mib(1)};
  std::string form = "service=" + percent_encode(challenge.service);
  if (credentials.username == kIdentityTokenUser) {
    STEPPE_TRY(request.url, Url::parse(challenge.realm));
    request.method = "POST";
    request.headers["Content-Type"] = "application/x-www-form-urlencoded";
    request.body = std::format("{}&scope={}&client_id=steppe&grant_type=refresh_token&refresh_token={}", form,
                               percent_encode(challenge.scope), percent_encode(credentials.password.reveal()));
    return request;
  }

  for (const std::string_view scope : split(challenge.scope, ' ')) form += "&scope=" + percent_encode(scope);
  STEPPE_TRY(request.url, Url::parse(challenge.realm + (challenge.realm.contains('?') ? '&' : '?') + form));
  if (!credentials.empty()) request.headers["Authorization"] = basic_authorization(credentials);
  return request;
}

// Only a refusal may have the code kInvalid, so a document that cannot be read gets another.
template <class T>
Result<T> as_damage(Result<T> parsed) {
  if (parsed.ok() || parsed.error().code() != Code::kInvalid) return parsed;
  return Error(Code::kCorrupt, parsed.error().message());
}

// Passes each byte of a blob on once, also when a server that ignores Range sends the start again.
class BlobStream final : public client::DownloadTarget {
 public:
  BlobStream(std::function<Result<>(ByteView)> take, client::PartialFile* kept, RegistryClient::Keeps keeps)
      : take_(std::move(take)),
        kept_(kept),
        keeps_(keeps),
        position_(kept == nullptr ? 0 : kept->size()),
        passed_(position_) {}

  uint64_t size() const override { return position_; }
  const std::string& version() const override { return version_; }
  Result<> start_over(std::string /*version*/) override {
    position_ = 0;
    return {};
  }
  Result<> save() override { return {}; }

  Result<> append(ByteView bytes) override {
    const uint64_t known = std::min<uint64_t>(passed_ - position_, bytes.size());
    position_ += bytes.size();
    passed_ = std::max(passed_, position_);
    if (known == bytes.size()) return {};

    if (kept_ != nullptr && keeps_ == RegistryClient::Keeps::kAll) {
      taken_ = kept_->append(bytes.subspan(known));
      if (!taken_.ok()) return taken_;
    } else if (kept_ != nullptr && (kept_->is_fast() || !kept_->append(bytes.subspan(known)).ok())) {
      (void)kept_->drop_unsaved();
      kept_ = nullptr;
    }

    const auto pass_on = [&] { return take_(bytes.subspan(known)); };
    taken_ = kept_ != nullptr ? kept_->untimed(pass_on) : pass_on();
    return taken_;
  }

  uint64_t passed() const { return passed_; }
  const Result<>& taken() const { return taken_; }

 private:
  const std::function<Result<>(ByteView)> take_;
  client::PartialFile* kept_;
  const RegistryClient::Keeps keeps_;
  const std::string version_ = client::kCheckedByDigest;
  uint64_t position_, passed_;
  Result<> taken_;
};

}  // namespace

struct RegistryClient::Transfer {
  std::string path;
  std::string method = "GET";
  uint64_t limit = 0;
  bool by_digest = false;
  BlobStream* blob = nullptr;  // null: the body goes into `text`
  std::string text = {};

  uint64_t progress() const { return blob == nullptr ? 0 : blob->passed(); }
};

client::HttpGetRequest RegistryClient::prepared(client::HttpGetRequest request) {
  heard_ = {.from = request.url};
  request.insecure = endpoint_.skip_verify;
  request.idle = {&loop_, patience_.idle};
  request.connect_limit = kConnectLimit;
  request.connections = &connections_;

  request.on_head = [this, own = request.url](const Url& from, int status, const client::HttpHeaders& headers) {
    heard_ = {.status = status,
              .from = from,
              .redirected = !from.same_origin(own),
              .challenge = client::header_in(headers, "www-authenticate"),
              .digest = client::header_in(headers, "docker-content-digest"),
              .retry_after = client::parse_retry_after(client::header_in(headers, "retry-after"), loop_.wall(),
                                                       patience_.longest_wait)};
    heard_.speaks_as_registry =
        headers.contains("docker-distribution-api-version") || parse_challenge(heard_.challenge).scheme == "bearer";
  };
  request.explain_refusal = [this](std::string_view body) {
    std::string reason = refusal_reason(body);
    heard_.speaks_as_registry = heard_.speaks_as_registry || !reason.empty();

    // The reason goes into an event, and a registry may quote what it was sent.
    const std::string_view header = endpoint_.authorization.reveal();
    const std::string_view secrets[] = {endpoint_.password.reveal(), header.substr(header.find(' ') + 1)};
    const auto quoted = [&](std::string_view secret) { return !secret.empty() && body.contains(secret); };
    return std::ranges::any_of(secrets, quoted) ? std::string() : reason;
  };
  return request;
}

// A portal or a proxy can answer for any host that has not shown a valid certificate. A TLS port answers plain HTTP
// with 400. A mirror's refusal withdraws no image, so it needs no proof.
Error RegistryClient::if_authentic(Error refusal) const {
  const bool has_certificate = heard_.from.scheme == "https" && !endpoint_.skip_verify;
  const bool is_own_host = !heard_.redirected && (has_certificate || is_loopback(heard_.from.host));
  if (endpoint_.mirror || heard_.speaks_as_registry || (is_own_host && heard_.status != 400)) return refusal;
  return {Code::kUnavailable, refusal.message() + " (the answer may be a proxy's or a portal's)"};
}

Error RegistryClient::classified(const Error& error) {
  const Code code = error.code();
  if (heard_.status >= 300) {
    heard_.may_pass = code == Code::kUnavailable;
    return heard_.may_pass ? error : if_authentic(error);
  }
  if (code == Code::kExhausted) return {Code::kCorrupt, error.message()};

  // A certificate, a protocol or a setting does not change within a few seconds.
  heard_.may_pass = code != Code::kDenied && code != Code::kInvalid && code != Code::kUnsupported;
  const bool is_not_tls = code == Code::kInvalid && heard_.status == 0 && endpoint_.url.starts_with("https://");
  const std::string host = registry_host(endpoint_.url);
  if (!is_not_tls || endpoint_.mirror || is_loopback(host)) return {Code::kUnavailable, error.message()};
  return {Code::kUnavailable, std::format("{} (for a registry without TLS, the node's plugin \"docker\" needs registry "
                                          "\"{}\" {{ plain_http = true }})",
                                          error.message(), host)};
}

client::HttpGetRequest RegistryClient::request_for(const Transfer& transfer, Url url) {
  client::HttpGetRequest request{.url = std::move(url), .max_body = Bytes{transfer.limit}, .method = transfer.method};
  request.redirect_target = moved_to_;
  request.digest_is_checked = transfer.by_digest;
  if (!endpoint_.authorization.empty()) request.headers["Authorization"] = endpoint_.authorization.reveal();
  request.public_headers["Accept"] = kAccepted;
  return prepared(std::move(request));
}

io::Task<Result<>> RegistryClient::get_once(Transfer& transfer) {
  // A mirror that serves several registries is told which one is meant, as containerd tells it.
  const std::string query = endpoint_.mirror ? "?ns=" + percent_encode(endpoint_.mirrored_host) : "";
  STEPPE_CO_TRY(const Url url,
                Url::parse(std::format("{}/v2/{}/{}{}", endpoint_.url, endpoint_.repository, transfer.path, query)));

  Result<client::HttpAnswer> answer;
  if (transfer.blob != nullptr) {
    const auto make_request = [&] { return request_for(transfer, url); };
    answer = co_await client::resuming_get(connector_, make_request, *transfer.blob, {});
    STEPPE_CO_TRY_VOID(transfer.blob->taken());
  } else {
    transfer.text.clear();
    const auto gather = [&transfer](ByteView bytes) {
      transfer.text += as_text(bytes);
      return Result<>();
    };
    answer = co_await client::http_get(connector_, request_for(transfer, url), gather, {});
  }
  co_return answer.ok() ? Result<>() : classified(answer.error());
}

// Some registries challenge only at /v2/, and tell a stranger elsewhere that there is no such image.
io::Task<bool> RegistryClient::find_hidden_challenge() {
  const bool has_credentials = !endpoint_.username.empty() || !endpoint_.password.empty();
  const bool was_turned_away = heard_.status == 403 || heard_.status == 404;
  const Result<Url> url = Url::parse(endpoint_.url + "/v2/");
  if (!has_credentials || !was_turned_away || heard_.redirected || !endpoint_.authorization.empty() || !url.ok())
    co_return false;

  Heard before = heard_;
  const auto ignore = [](ByteView) { return Result<>(); };
  (void)co_await client::http_get(connector_, prepared({.url = *url, .max_body = Bytes::kib(64)}), ignore, {});
  if (heard_.status == 401 && !heard_.challenge.empty() && !heard_.redirected) co_return true;

  heard_ = std::move(before);
  co_return false;
}

io::Task<Result<>> RegistryClient::get(Transfer& transfer) {
  bool with_registry = false, with_target = false;  // authenticated
  MonoTime last_progress = loop_.now();
  for (int tries = 1;; ++tries) {
    const uint64_t before = transfer.progress();
    Result<> done = co_await get_once(transfer);
    if (done.ok()) co_return done;
    if (transfer.progress() > before) {
      tries = 0;
      last_progress = loop_.now();
      with_registry = with_target = false;  // the token may have expired meanwhile
    }

    bool& authenticated = heard_.redirected ? with_target : with_registry;
    bool is_challenged = heard_.status == 401 && !heard_.challenge.empty();
    if (!is_challenged) is_challenged = co_await find_hidden_challenge();
    if (is_challenged && !authenticated) {
      done = co_await authenticate();
      authenticated = done.ok();
      if (authenticated) {
        --tries;
        continue;
      }
    }
    if (!heard_.may_pass || tries >= patience_.tries) co_return done;

    const Duration pause = std::max<Duration>(heard_.retry_after, std::chrono::milliseconds(125 << std::min(tries, 6)));
    if (on_long_wait_ && loop_.now() + pause - last_progress > kLongestSilentWait) {
      const auto seconds = std::chrono::ceil<std::chrono::seconds>(pause);
      on_long_wait_(
          std::format("The pull waits, and tries again in {}: {}", format_duration(seconds), done.error().message()));
    }
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, pause, {}));
  }
}

io::Task<Result<>> RegistryClient::authenticate() {
  const Heard asker = heard_;
  // Whom the registry redirects to gets no credentials, not by way of a challenge either.
  Credentials credentials;
  if (!asker.redirected) credentials = {endpoint_.username, endpoint_.password};
  if (!credentials.empty()) endpoint_.credentials_sent = true;

  const std::string name = asker.redirected ? asker.from.shown() : endpoint_.url;
  Challenge challenge = parse_challenge(asker.challenge);
  if (challenge.scheme != "bearer") {
    if (credentials.empty()) co_return if_authentic({Code::kDenied, name + " asks for a user name and password"});
    endpoint_.authorization = Secret(basic_authorization(credentials));
    co_return Result<>();
  }

  // Behind a proxy or a redirect, the repository may have another name.
  if (!challenge.scope.contains("repository:"))
    challenge.scope = std::format("repository:{}:pull", endpoint_.repository);
  auto request = token_request(challenge, credentials);
  if (!request.ok() || (request->url.scheme != "https" && request->url.scheme != asker.from.scheme)) {
    co_return Error(Code::kUnsupported, name + " names a token service that is no https URL");
  }

  STEPPE_CO_TRY(const std::string token, co_await fetch_token(*std::move(request)));
  if (asker.redirected) {
    moved_to_ = asker.from;
    moved_to_.authorization = "Bearer " + token;
  } else {
    endpoint_.authorization = Secret("Bearer " + token);
  }
  co_return Result<>();
}

io::Task<Result<std::string>> RegistryClient::fetch_token(client::HttpGetRequest request) {
  const std::string service = request.url.shown();
  std::string body;
  auto take = [&body](ByteView bytes) {
    body += as_text(bytes);
    return Result<>();
  };
  const auto answer = co_await client::http_get(connector_, prepared(std::move(request)), take, {});
  if (!answer.ok()) co_return classified(answer.error());

  schema::RegistryToken granted;
  if (!schema::read_json(body, &granted).ok())  // its error could quote a token
    co_return Error(Code::kUnavailable, service + " answered without a token: it is no token service");
  const std::string& token = granted.token().empty() ? granted.access_token() : granted.token();
  if (token.empty() || std::ranges::any_of(token, [](unsigned char c) { return c <= ' ' || c >= 0x7f; })) {
    co_return Error(Code::kUnavailable, service + " answered without a token");
  }
  co_return token;
}

io::Task<Result<std::string>> RegistryClient::announced_digest(std::string reference) {
  Transfer transfer{.path = "manifests/" + reference, .method = "HEAD"};
  const Result<> done = co_await get(transfer);
  if (!done.ok() && heard_.status == 0) co_return done.error();
  if (!done.ok()) co_return std::string();

  if (is_digest(reference)) co_return reference;
  co_return is_digest(heard_.digest) ? heard_.digest : std::string();
}

io::Task<Result<std::string>> RegistryClient::look_up(std::string tag) {
  STEPPE_CO_TRY(std::string announced, co_await announced_digest(tag));
  if (!announced.empty()) co_return announced;

  STEPPE_CO_TRY(const std::string text, co_await get_document("manifests/" + tag, ""));
  co_return digest_of(text);
}

io::Task<Result<std::string>> RegistryClient::get_document(std::string path, std::string digest) {
  Transfer transfer{.path = std::move(path), .limit = kMaxDocument.count, .by_digest = !digest.empty()};
  STEPPE_CO_TRY_VOID(co_await get(transfer));

  const std::string found = digest_of(transfer.text);
  if (found != digest && !trim(transfer.text).starts_with('{')) {
    co_return Error(Code::kUnavailable,
                    heard_.from.shown() + " answers with something else than JSON: is it a portal or a proxy?");
  }
  if (digest.empty() || found == digest) co_return documents_.emplace_back(std::move(transfer.text));
  co_return Error(Code::kCorrupt, std::format("the registry sent {} in place of {}", found, digest));
}

io::Task<Result<Image>> RegistryClient::resolve(std::string reference, Platform platform) {
  std::string first_digest;
  for (int depth = 0; depth <= kMaxIndexDepth; ++depth) {
    const std::string digest = is_digest(reference) ? reference : "";
    STEPPE_CO_TRY(const std::string text, co_await get_document("manifests/" + reference, digest));
    if (depth == 0) first_digest = digest_of(text);
    STEPPE_CO_TRY(Manifest manifest, as_damage(parse_manifest(text, platform)));
    reference = manifest.next;
    if (!reference.empty()) continue;
    STEPPE_CO_TRY(const std::string configuration, co_await get_document("blobs/" + manifest.config, manifest.config));
    STEPPE_CO_TRY(Image image, as_damage(parse_configuration(configuration, std::move(manifest.layers), platform)));
    image.digest = first_digest;
    co_return image;
  }
  co_return Error(Code::kUnsupported, "the image's indexes are nested more than 3 deep");
}

io::Task<Result<>> RegistryClient::read_blob(Layer layer, std::function<Result<>(ByteView)> take,
                                             client::PartialFile* kept, Keeps keeps) {
  if (!is_digest(layer.digest)) co_return Error(Code::kInvalid, "the layer has no digest");
  upgrade::Sha256 sum;
  const auto pass_on = [&](ByteView bytes) {
    sum.add(bytes);
    return take(bytes);
  };
  if (kept != nullptr) {
    const bool can_go_on = kept->version() == layer.digest || kept->version() == client::kCheckedByDigest;
    STEPPE_CO_TRY_VOID(can_go_on ? kept->replay(pass_on) : kept->start_over(layer.digest));
  }

  BlobStream blob(pass_on, kept, keeps);
  Transfer transfer{.path = "blobs/" + layer.digest, .limit = layer.size, .by_digest = true, .blob = &blob};
  if (blob.size() < layer.size) STEPPE_CO_TRY_VOID(co_await get(transfer));

  STEPPE_CO_TRY(const upgrade::Digest found, sum.finish());
  if ("sha256:" + hex(found) == layer.digest) co_return Result<>();
  co_return Error(Code::kCorrupt, std::format("its digest is wrong: the registry sent sha256:{}", hex(found)));
}

}  // namespace steppe::registry
