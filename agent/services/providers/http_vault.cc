#include "agent/services/providers/http_vault.h"

#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/vault.pb.h"
#include "init/base/text.h"

namespace steppe::providers {
namespace {

constexpr Duration kVaultLimit = std::chrono::seconds(30);
constexpr Duration kLongestHint = std::chrono::minutes(5);
constexpr int64_t kLongestLeaseSeconds = int64_t{10} * 365 * 86400;
constexpr size_t kLongestVaultComplaint = 300;

Duration seconds_of(int64_t seconds) {
  return std::chrono::seconds(std::clamp<int64_t>(seconds, 0, kLongestLeaseSeconds));
}

// A proxy in front of Vault may answer 200 with a page of its own. The parser's message could quote a secret.
template <class Document>
Result<Document> parse_answer(std::string_view text, std::string_view question) {
  Document document;
  if (schema::read_json(text, &document, {.max_bytes = text.size() + 1}).ok()) return document;
  return {Code::kUnavailable, std::format("the answer to {} is not Vault's JSON", question)};
}

Result<schema::VaultAuth> parse_auth(std::string_view text, std::string_view question) {
  STEPPE_TRY(const auto response, parse_answer<schema::VaultResponse>(text, question));
  if (response.has_auth()) return response.auth();
  return {Code::kUnavailable, std::format("the answer to {} has no token", question)};
}

VaultLease lease_of_token(const schema::VaultAuth& auth) {
  return {.term = seconds_of(auth.lease_duration()), .renewable = auth.renewable()};
}

// Tokens, certificates, AppRole's secret ids and static credentials have no lease, and say themselves when they end.
VaultLease lease_of_secret(const schema::VaultResponse& response, WallTime now) {
  const auto& data = response.data().object().fields();
  const auto has_number = [&](const char* name) { return data.contains(name) && data.at(name).has_integer(); };
  const bool rotates =
      data.contains("last_vault_rotation") || data.contains("rotation_period") || data.contains("rotation_schedule");
  if (rotates && has_number("ttl")) return {.term = seconds_of(data.at("ttl").integer()) + std::chrono::seconds(2)};
  if (data.contains("certificate") && has_number("expiration"))
    return {.term = seconds_of(std::max<int64_t>(data.at("expiration").integer(), 0) - now.unix_ns / 1'000'000'000)};

  if (data.contains("secret_id") && has_number("secret_id_ttl"))
    return {.term = seconds_of(data.at("secret_id_ttl").integer())};
  if (response.auth().lease_duration() > 0) return lease_of_token(response.auth());
  if (response.has_wrap_info()) return {.term = seconds_of(response.wrap_info().ttl())};

  const Duration term = seconds_of(response.lease_duration());
  if (!response.lease_id().empty()) return {response.lease_id(), term, response.renewable()};

  // KV 1 makes a secret's key `ttl` its duration, and otherwise says 32 days. A hint counts if it asks for more reads.
  return {.term = term < kLongestHint ? term : Duration::zero()};
}

// Vault answers a doubled slash with a redirect or a 404, by its version.
std::string without_empty_segments(std::string path) {
  const auto doubled = std::ranges::unique(path, [](char a, char b) { return a == '/' && b == '/'; });
  path.erase(doubled.begin(), doubled.end());
  return path;
}

bool is_versioned(const schema::VaultMount& mount) {
  return mount.options().contains("version") && mount.options().at("version") == "2";
}

std::string with_kv2_folder(const std::string& path, const schema::VaultMount& mount, std::string_view folder) {
  const std::string& root = mount.path();
  if (!is_versioned(mount) || root.empty() || !(path + "/").starts_with(root)) return path;

  const std::string rest = path.substr(std::min(root.size(), path.size()));
  for (const char* own : {"data/", "metadata/", "subkeys/"}) {
    if ((rest + "/").starts_with(own)) return path;
  }
  return std::format("{}{}{}", root, folder, rest);
}

Error refusal_of(const http::Response& response, std::string_view target) {
  const int status = response.status;
  const Code code = status == 403                    ? Code::kDenied
                    : status == 404                  ? Code::kNotFound
                    : status == 400 || status == 405 ? Code::kInvalid
                                                     : Code::kUnavailable;

  const auto said = parse_answer<schema::VaultErrors>(response.body, target);
  std::string why(http::reason_phrase(status));
  if (said.ok() && !said->errors().empty()) why = trim(said->errors(0).substr(0, kLongestVaultComplaint));
  std::ranges::replace_if(why, [](char c) { return c == '\n' || c == '\t'; }, ' ');
  return {code, std::format("Vault answers {} for {}: {}", status, target, to_utf8(why))};
}

class HttpVault final : public Vault {
 public:
  HttpVault(io::Loop& loop, io::Network& network, Rng& rng, VaultSettings settings)
      : loop_(loop), settings_(std::move(settings)), peer_(loop, network, rng, settings_.peer) {}

  const std::string& default_namespace() const override { return settings_.namespace_name; }

  io::Task<Result<std::string>> version(std::stop_token stop) override {
    STEPPE_CO_TRY(const std::string text, co_await ask({}, "sys/seal-status", "", std::move(stop)));
    const auto status = parse_answer<schema::VaultSealStatus>(text, "sys/seal-status");
    if (!status.ok() || status->version().empty()) co_return Error(Code::kUnavailable, peer_.url() + " is no Vault");
    co_return status->version();
  }

  io::Task<Result<Login>> login(Secret identity, std::string role, std::string namespace_name,
                                std::stop_token stop) override {
    schema::VaultLoginRequest request;
    request.set_role(role.empty() ? settings_.default_role : role);
    request.set_jwt(identity.reveal());

    Session session{.namespace_name = std::move(namespace_name)};
    const std::string target = without_empty_segments(std::format("auth/{}/login", encode_path(settings_.auth_path)));
    STEPPE_CO_TRY(const std::string text, co_await ask(session, target, schema::write_json(request), stop));
    STEPPE_CO_TRY(const schema::VaultAuth auth, parse_auth(text, target));
    if (auth.client_token().empty()) co_return Error(Code::kInvalid, "Vault's login gave no token");

    session.token = Secret(auth.client_token());
    co_return Login{std::move(session), lease_of_token(auth)};
  }

  io::Task<Result<VaultLease>> renew_token(Session session, std::stop_token stop) override {
    const std::string target = "auth/token/renew-self";
    STEPPE_CO_TRY(const std::string text, co_await ask(std::move(session), target, "{}", std::move(stop)));
    STEPPE_CO_TRY(const schema::VaultAuth auth, parse_auth(text, target));
    co_return lease_of_token(auth);
  }

  io::Task<Result<>> revoke_token(Session session, std::stop_token stop) override {
    STEPPE_CO_TRY_VOID(co_await ask(std::move(session), "auth/token/revoke-self", "{}", std::move(stop)));
    co_return Result<>();
  }

  io::Task<Result<Found>> secret(Session session, std::string target, std::string body, std::stop_token stop) override {
    const size_t mark = std::min(target.find('?'), target.size());
    const std::string query = target.substr(mark), asked = without_empty_segments(target.substr(0, mark));
    STEPPE_CO_TRY(const schema::VaultMount mount, co_await mount_of(session, asked, stop));

    const std::string path = with_kv2_folder(asked, mount, query == "?list=true" ? "metadata/" : "data/");
    if (!body.empty() && is_versioned(mount)) {
      schema::VaultVersionedWrite write;
      write.set_data(std::move(body));
      body = schema::write_json(write);
    }
    STEPPE_CO_TRY(std::string text, co_await ask(std::move(session), encode_path(path) + query, body, std::move(stop)));
    if (text.empty()) co_return Found();  // 204, of a write

    STEPPE_CO_TRY(const auto response, parse_answer<schema::VaultResponse>(text, asked));
    co_return Found{std::move(text), lease_of_secret(response, loop_.wall())};
  }

  io::Task<Result<VaultLease>> renew_lease(Session session, Found held, std::stop_token stop) override {
    // The secret is a token, which renews itself.
    if (held.lease.id.empty()) {
      STEPPE_CO_TRY(const schema::VaultAuth auth, parse_auth(held.json, "a template's request"));
      session.token = Secret(auth.client_token());
      co_return co_await renew_token(std::move(session), std::move(stop));
    }

    schema::VaultRenewRequest request;
    request.set_lease_id(held.lease.id);

    const std::string target = "sys/leases/renew";
    STEPPE_CO_TRY(const std::string text, co_await ask(std::move(session), target, schema::write_json(request), stop));
    STEPPE_CO_TRY(const auto response, parse_answer<schema::VaultResponse>(text, target));
    co_return VaultLease{response.lease_id(), seconds_of(response.lease_duration()), response.renewable()};
  }

 private:
  // A token that may not ask for the mount reads the path as it is written.
  io::Task<Result<schema::VaultMount>> mount_of(Session session, std::string path, std::stop_token stop) {
    const std::string target = "sys/internal/ui/mounts/" + encode_path(path);
    const Result<std::string> text = co_await ask(std::move(session), target, "", std::move(stop));
    if (!text.ok() && text.error().code() == Code::kUnavailable) co_return text.error();
    if (!text.ok()) co_return schema::VaultMount();

    STEPPE_CO_TRY(const auto response, parse_answer<schema::VaultMountResponse>(*text, target));
    co_return response.data();
  }

  io::Task<Result<std::string>> ask(Session session, std::string target, std::string body, std::stop_token stop) {
    http::Request request{.method = body.empty() ? "GET" : "PUT", .path = "/v1/" + target, .body = std::move(body)};
    if (!session.token.empty()) request.headers.emplace_back("X-Vault-Token", session.token.reveal());
    const std::string& name = session.namespace_name.empty() ? settings_.namespace_name : session.namespace_name;
    if (!name.empty() && target != "sys/seal-status") request.headers.emplace_back("X-Vault-Namespace", name);

    auto response = co_await peer_.call_following(std::move(request), Redirects::kWithinOneService,
                                                  io::Deadline::in(loop_, kVaultLimit, std::move(stop)));
    if (!response.ok())
      co_return Error(Code::kUnavailable, std::format("Vault at {}: {}", peer_.url(), response.error().message()));
    if (response->status != 200 && response->status != 204) co_return refusal_of(*response, target);
    co_return std::move(response->body);
  }

  io::Loop& loop_;
  const VaultSettings settings_;
  HttpPeer peer_;
};

}  // namespace

std::unique_ptr<Vault> make_http_vault(io::Loop& loop, io::Network& network, Rng& rng, VaultSettings settings) {
  return std::make_unique<HttpVault>(loop, network, rng, std::move(settings));
}

}  // namespace steppe::providers
