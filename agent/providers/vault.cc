#include "agent/providers/vault.h"

#include <algorithm>
#include <format>

#include "agent/discover/cloud/document.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::providers {
namespace {

using discover::Document;

constexpr Duration kVaultLimit = std::chrono::seconds(30);
constexpr int64_t kLongestLeaseSeconds = int64_t{10} * 365 * 86400;

std::string json_text(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

Duration seconds_of(int64_t seconds) {
  return std::chrono::seconds(std::clamp<int64_t>(seconds, 0, kLongestLeaseSeconds));
}

// `at` is "" for a secret's, "auth/" for a token's.
VaultLease lease_in(const Document& answer, const std::string& at) {
  return {answer.first(at + "lease_id"), seconds_of(parse_int(answer.first(at + "lease_duration")).value_or(0)),
          answer.first(at + "renewable") == "true"};
}

std::string with_kv2_folder(const std::string& path, const Document& mount, std::string_view folder) {
  const std::string root = mount.first("data/path");
  if (mount.first("data/options/version") != "2" || root.empty() || !(path + "/").starts_with(root)) return path;
  const std::string rest = path.substr(std::min(root.size(), path.size()));
  for (const char* own : {"data/", "metadata/", "subkeys/"}) {
    if ((rest + "/").starts_with(own)) return path;
  }
  return std::format("{}{}{}", root, folder, rest);
}

}  // namespace

io::Task<Result<std::string>> Vault::ask(Session session, std::string target, std::string body, std::stop_token stop) {
  http::Request request{.method = body.empty() ? "GET" : "PUT", .path = "/v1/" + target, .body = std::move(body)};
  if (!session.token.empty()) request.headers.emplace_back("X-Vault-Token", session.token.reveal());
  const std::string& space = session.space.empty() ? settings_.space : session.space;
  if (!space.empty() && target != "sys/seal-status") request.headers.emplace_back("X-Vault-Namespace", space);
  auto response = co_await peer_.call(std::move(request), io::Deadline::in(loop_, kVaultLimit, std::move(stop)));
  if (!response.ok())
    co_return Error(Code::kUnavailable, std::format("Vault at {}: {}", peer_.url(), response.error().message()));
  const int status = response->status;
  if (status == 200 || status == 204) co_return std::move(response->body);
  const Code code = status == 403                    ? Code::kDenied
                    : status == 404                  ? Code::kNotFound
                    : status == 400 || status == 405 ? Code::kInvalid
                                                     : Code::kUnavailable;
  std::string why(trim(or_default(Document::parse(response->body)).first("errors").substr(0, 300)));
  std::ranges::replace_if(why, [](char c) { return c == '\n' || c == '\t'; }, ' ');
  co_return Error(code, std::format("Vault answers {} for {}: {}", status, target, to_utf8(why)));
}

io::Task<Result<std::string>> Vault::version(std::stop_token stop) {
  STEPPE_CO_TRY(const std::string text, co_await ask({}, "sys/seal-status", "", std::move(stop)));
  std::string version = or_default(Document::parse(text)).first("version");
  if (version.empty()) co_return Error(Code::kUnavailable, peer_.url() + " is no Vault");
  co_return version;
}

io::Task<Result<Vault::Login>> Vault::login(Secret identity, std::string role, std::string space,
                                            std::stop_token stop) {
  std::string body = std::format(R"({{"role":{},"jwt":{}}})", json_text(role.empty() ? settings_.default_role : role),
                                 json_text(identity.reveal()));
  Login out{.session = {.space = std::move(space)}};
  STEPPE_CO_TRY(
      const std::string text,
      co_await ask(out.session, std::format("auth/{}/login", encode_path(settings_.auth_path)), std::move(body), stop));
  const Document answer = or_default(Document::parse(text));
  out.session.token = Secret(answer.first("auth/client_token"));
  out.lease = lease_in(answer, "auth/");
  if (out.session.token.empty()) co_return Error(Code::kInvalid, "Vault's login gave no token");
  co_return out;
}

io::Task<Result<VaultLease>> Vault::renew_token(Session session, std::stop_token stop) {
  STEPPE_CO_TRY(const std::string text,
                co_await ask(std::move(session), "auth/token/renew-self", "{}", std::move(stop)));
  co_return lease_in(or_default(Document::parse(text)), "auth/");
}

io::Task<Result<>> Vault::revoke_token(Session session, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await ask(std::move(session), "auth/token/revoke-self", "{}", std::move(stop)));
  co_return Result<>();
}

io::Task<Result<Vault::Found>> Vault::secret(Session session, std::string target, std::string body,
                                             std::stop_token stop) {
  const size_t mark = std::min(target.find('?'), target.size());
  const std::string query = target.substr(mark), asked = target.substr(0, mark);
  const auto mount = co_await ask(session, "sys/internal/ui/mounts/" + encode_path(asked), "", stop);
  if (!mount.ok() && mount.error().code() == Code::kUnavailable) co_return mount.error();
  const Document about = or_default(Document::parse(mount.value_or("")));
  const std::string path = with_kv2_folder(asked, about, query == "?list=true" ? "metadata/" : "data/");
  if (!body.empty() && about.first("data/options/version") == "2") body = std::format(R"({{"data":{}}})", body);
  STEPPE_CO_TRY(std::string text,
                co_await ask(std::move(session), encode_path(path) + query, std::move(body), std::move(stop)));
  const Document answer = or_default(Document::parse(text));
  VaultLease lease = lease_in(answer, "");
  // Without a lease, a duration is only KV's hint. Certificates and static credentials say when they end.
  if (lease.id.empty()) lease = {};
  if (const auto end = parse_int(answer.first("data/expiration"));
      end.ok() && !answer.first("data/certificate").empty()) {
    lease = {.term = seconds_of(std::max<int64_t>(*end, 0) - loop_.wall().unix_ns / 1'000'000'000)};
  }
  if (const auto left = parse_int(answer.first("data/ttl"));
      left.ok() && !answer.first("data/last_vault_rotation").empty()) {
    lease = {.term = seconds_of(*left) + std::chrono::seconds(2)};
  }
  co_return Found{std::move(text), std::move(lease)};
}

io::Task<Result<VaultLease>> Vault::renew_lease(Session session, VaultLease lease, std::stop_token stop) {
  std::string body = std::format(R"({{"lease_id":{}}})", json_text(lease.id));
  STEPPE_CO_TRY(const std::string text,
                co_await ask(std::move(session), "sys/leases/renew", std::move(body), std::move(stop)));
  co_return lease_in(or_default(Document::parse(text)), "");
}

}  // namespace steppe::providers
