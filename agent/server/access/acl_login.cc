// Auth methods, binding rules, and the logins that make tokens by them: a JWT that the caller brings, or OpenID Connect's
// authorization code flow (OpenID Connect Core 3.1, with RFC 7636 where the method asks for it).
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <format>

#include "agent/acl/auth_method.h"
#include "agent/lib/cipher/cipher.h"
#include "agent/lib/url/percent_encoding.h"
#include "agent/schema/codec.h"
#include "agent/server/access/acl_methods.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;

namespace {

constexpr Duration kDocumentsKept = std::chrono::minutes(5);
// Anybody may bring a token that no known key signed: the provider is asked for new keys no more often than this.
constexpr Duration kKeysAskedAfter = std::chrono::seconds(10);
constexpr Duration kVisitLasts = std::chrono::minutes(10);
constexpr size_t kMostVisits = 1000;
constexpr size_t kMostDocuments = 256;
constexpr size_t kLongestClientNonce = 256;

std::string challenge_of(const Secret& verifier) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> sum{};
  SHA256(reinterpret_cast<const unsigned char*>(verifier.reveal().data()), verifier.reveal().size(), sum.data());
  return url_base64(std::as_bytes(std::span(sum)));
}

std::string unguessable(Rng& rng) { return url_base64(as_bytes(cipher::random_key(rng).reveal())); }

std::string discovery_authority(const schema::ACLAuthConfig& config) {
  return join({config.discovery_authorities().begin(), config.discovery_authorities().end()}, "\n");
}

Result<schema::Value> provider_json(const Result<std::string>& body) {
  if (!body.ok()) return body.error();
  schema::Value value;
  if (!schema::read_json(*body, &value).ok() || !value.has_object())
    return Error(Code::kUnavailable, "the provider's answer is no JSON object");
  return value;
}

Outcome<schema::ACLAuthMethod> method_of_login(Core& core, const std::string& name, std::string_view type) {
  auto method = tables::kAuthMethods.find(core.store.snapshot(), name);
  if (!method) return bad_request(std::format("auth-method \"{}\" not found", name));
  if (method->type() != type) return bad_request(std::format("auth-method \"{}\" is not of type {}", name, type));
  return *std::move(method);
}

endpoint::Failure login_refused(const Error& why) {
  if (why.code() != Code::kDenied) return endpoint::rpc_error("unable to ask the identity provider: " + why.message());
  return {401, Code::kDenied, "unable to validate provided token: " + why.message()};
}

// A program on the user's machine listens on any port that is free (RFC 8252, 7.3).
std::string without_loopback_port(std::string_view uri) {
  for (const std::string_view host : {"://localhost:", "://127.0.0.1:", "://[::1]:"}) {
    const size_t at = uri.find("://");
    if (at == std::string_view::npos || !uri.substr(at).starts_with(host)) continue;
    const std::string_view rest =
        uri.substr(std::min(uri.find_first_not_of("0123456789", at + host.size()), uri.size()));
    if (rest.empty() || rest.starts_with('/')) return std::string(uri.substr(0, at + host.size() - 1)).append(rest);
  }
  return std::string(uri);
}

// The rule's name with the claims as they are if there is such a policy or role, else with the claims in lower case.
std::string bound_name(const state::Snapshot& snapshot, const schema::ACLBindingRule& rule,
                       std::map<std::string, std::string> values) {
  std::string name = acl::fill_in(rule.bind_name(), values).value_or("");
  if (rule.bind_type() == "policy" ? snapshot.item(tables::kAclPolicies, name).has_value()
                                   : role_by_name(snapshot, name).has_value())
    return name;
  for (auto& [key, value] : values) value = lower(value);
  return acl::fill_in(rule.bind_name(), values).value_or("");
}

// Some providers take the client's secret only by Basic and some only in the form, and not all say which.
io::Task<Result<std::string>> exchange_code(const acl::Settings& settings, const schema::Value& provider,
                                            acl::WebRequest request, std::string client, Secret secret) {
  acl::WebRequest in_form = request;
  in_form.form = Secret(request.form.reveal() + "&client_id=" + client +
                        (secret.empty() ? "" : "&client_secret=" + percent_encode(secret.reveal())));
  const schema::Value& methods = acl::member(provider, "token_endpoint_auth_methods_supported");
  if (secret.empty() ||
      (acl::claim_names(methods, "client_secret_post") && !acl::claim_names(methods, "client_secret_basic")))
    co_return co_await settings.fetch(std::move(in_form));
  request.authorization = Secret("Basic " + base64(as_bytes(client + ":" + percent_encode(secret.reveal()))));
  Result<std::string> by_basic = co_await settings.fetch(std::move(request));
  if (by_basic.ok() || by_basic.error().code() != Code::kUnavailable) co_return by_basic;
  Result<std::string> by_form = co_await settings.fetch(std::move(in_form));
  co_return by_form.ok() ? std::move(by_form) : std::move(by_basic);
}

// What an update leaves out stays.
void merge_auth_method(schema::ACLAuthMethod& method, const schema::ACLAuthMethod& before) {
  if (method.type().empty()) method.set_type(before.type());
  if (method.token_locality().empty()) method.set_token_locality(before.token_locality());
  if (method.token_name_format().empty()) method.set_token_name_format(before.token_name_format());
  if (acl::read_duration(method.max_token_ttl()).value_or(Duration(1)) == Duration::zero())
    method.set_max_token_ttl(before.max_token_ttl());
  if (!method.has_config()) *method.mutable_config() = before.config();
  method.set_create_time(before.create_time());
}

}  // namespace

AclMethods::Done AclMethods::put_method(const schema::ACLAuthMethodRequest& request, const Call& call, Reply& reply) {
  schema::ACLAuthMethod& method = *reply.mutable_method();
  method = request.method();
  if (!request.id().empty() && method.name() != request.id())
    co_return bad_request("ACL auth-method name does not match request path");
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await naming_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto before = snapshot.item(tables::kAuthMethods, method.name());
  method.set_create_time(core_.loop.wall().unix_ns);
  method.set_modify_time(method.create_time());
  if (before) merge_auth_method(method, tables::kAuthMethods.decode_or_blank(*before));
  const acl::Settings& rule = core_.settings.acl;
  STEPPE_CO_TRY_VOID(
      refuse_faults("auth method", acl::check_auth_method(method, rule.shortest_life, rule.longest_life)));
  std::string other_default;
  for (const schema::ACLAuthMethod& other : tables::kAuthMethods.list(snapshot)) {
    if (other.name() != method.name() && other.is_default()) other_default = other.name();
  }
  if (method.is_default() && !other_default.empty())
    co_return bad_request("default method already exists: " + other_default);
  Secret secret(method.config().client_secret());
  if (before && secret.reveal() == kRedactedSecret) {
    STEPPE_CO_TRY(Keyring::Opened opened, core_.keyring->open_item(tables::kAuthMethods, *before));
    secret = std::move(opened.secret);
  }
  if (!secret.empty()) method.mutable_config()->set_client_secret(std::string(kRedactedSecret));
  STEPPE_CO_TRY(schema::ItemWrite sealed_row, core_.keyring->seal_item(tables::kAuthMethods, method.name(),
                                                                       method.SerializeAsString(), secret.reveal()));
  ItemBatch batch;
  batch.add(std::move(sealed_row));
  STEPPE_CO_TRY_VOID(co_await commit(std::move(batch), reply));
  method.set_modify_index(reply.meta().index());
  method.set_create_index(before ? before->create_index() : method.modify_index());
  co_return Outcome<>();
}

AclMethods::Done AclMethods::put_rule(const schema::ACLBindingRuleRequest& request, const Call& call, Reply& reply) {
  schema::ACLBindingRule& rule = *reply.mutable_rule();
  rule = request.rule();
  if (!request.id().empty() && rule.id() != request.id())
    co_return bad_request("ACL binding rule ID does not match request path");
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await naming_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto before = tables::kBindingRules.find(snapshot, rule.id());
  if (!rule.id().empty() && !before) co_return bad_request("cannot find binding rule " + rule.id());
  if (before && rule.auth_method().empty()) rule.set_auth_method(before->auth_method());
  if (before && rule.auth_method() != before->auth_method())
    co_return bad_request("cannot update auth method for binding rule, create a new rule instead");
  std::vector<std::string> faults = acl::check_binding_rule(rule);
  if (rule.description().size() > kLongestAclText)
    faults.push_back(std::format("description longer than {}", kLongestAclText));
  STEPPE_CO_TRY_VOID(refuse_faults("binding rule", faults));
  if (!snapshot.item(tables::kAuthMethods, rule.auth_method()))
    co_return bad_request(std::format("ACL auth method {} not found", rule.auth_method()));
  if (!before) rule.set_id(Uuid::random(core_.rng).text());
  rule.set_modify_time(core_.loop.wall().unix_ns);
  rule.set_create_time(before ? before->create_time() : rule.modify_time());
  ItemBatch batch;
  batch.put(tables::kBindingRules, rule.id(), rule);
  STEPPE_CO_TRY_VOID(co_await commit(std::move(batch), reply));
  rule.set_modify_index(reply.meta().index());
  rule.set_create_index(before ? before->create_index() : rule.modify_index());
  co_return Outcome<>();
}

io::Task<Result<std::string>> AclMethods::fetch_kept(acl::WebRequest request, Duration oldest) {
  const std::string key = request.url + " " + request.authority;
  if (const auto kept = fetched_.find(key); kept != fetched_.end() && core_.loop.now() - kept->second.at < oldest)
    co_return kept->second.body;
  STEPPE_CO_TRY(std::string body, co_await core_.settings.acl.fetch(std::move(request)));
  if (fetched_.size() >= kMostDocuments) fetched_.clear();
  fetched_[key] = {body, core_.loop.now()};
  co_return body;
}

io::Task<Result<schema::Value>> AclMethods::discover(const schema::ACLAuthConfig& config) {
  const auto bare = [](std::string url) { return url.erase(url.find_last_not_of('/') + 1); };
  const std::string issuer = bare(config.discovery_url());
  acl::WebRequest request{.url = issuer + "/.well-known/openid-configuration",
                          .authority = discovery_authority(config)};
  const Result<std::string> body = co_await fetch_kept(std::move(request), kDocumentsKept);
  STEPPE_CO_TRY(schema::Value provider, provider_json(body));
  if (bare(acl::member(provider, "issuer").text()) != issuer)
    co_return Error(Code::kUnavailable, "the provider names another issuer than OIDCDiscoveryURL");
  co_return provider;
}

io::Task<Result<schema::Value>> AclMethods::verify(const schema::ACLAuthConfig& config, const std::string& token) {
  std::vector<std::string> algorithms(config.algorithms().begin(), config.algorithms().end());
  if (algorithms.empty()) algorithms = {"RS256"};
  std::vector<acl::PublicKey> keys;
  for (const std::string& pem : config.public_keys()) {
    STEPPE_CO_TRY(keys.emplace_back(), acl::key_of_pem(pem));
  }
  acl::WebRequest of_keys{.url = config.jwks_url(), .authority = config.jwks_authority()};
  std::string issuer;
  if (!config.discovery_url().empty()) {
    STEPPE_CO_TRY(const schema::Value provider, co_await discover(config));
    issuer = acl::member(provider, "issuer").text();
    of_keys = {.url = acl::member(provider, "jwks_uri").text(), .authority = discovery_authority(config)};
  }
  Result<schema::Value> claims = acl::signed_claims(token, keys, algorithms);
  for (const Duration oldest : {kDocumentsKept, kKeysAskedAfter}) {
    if (claims.ok() || of_keys.url.empty()) break;
    STEPPE_CO_TRY(const std::string set, co_await fetch_kept(of_keys, oldest));
    STEPPE_CO_TRY(keys, acl::keys_of_jwks(set));
    claims = acl::signed_claims(token, keys, algorithms);
  }
  if (!claims.ok()) co_return claims;
  // One provider's keys may sign for many of its tenants.
  if (!issuer.empty() && config.issuers().empty() && acl::member(*claims, "iss").text() != issuer)
    co_return Error(Code::kDenied, "its issuer is not the provider");
  STEPPE_CO_TRY_VOID(acl::check_claims(*claims, config, core_.loop.wall()));
  co_return claims;
}

AclMethods::Done AclMethods::bind(const schema::ACLAuthMethod& method, const schema::Value& claims, Reply& reply) {
  const Result<schema::ACLClaims> mapped = acl::map_claims(claims, method.config());
  if (!mapped.ok()) co_return login_refused(mapped.error());
  std::map<std::string, std::string> values{{"auth_method_type", method.type()}, {"auth_method_name", method.name()}};
  for (const auto& [name, value] : mapped->value()) values["value." + name] = value;
  const state::Snapshot snapshot = core_.store.snapshot();
  // The provider took its time.
  if (const auto now = snapshot.item(tables::kAuthMethods, method.name());
      !now || now->modify_index() != method.modify_index())
    co_return bad_request("the auth method was changed meanwhile: log in again");
  schema::ACLToken token;
  token.set_type("client");
  for (const schema::ACLBindingRule& rule : tables::kBindingRules.list(snapshot)) {
    if (rule.auth_method() != method.name() || !acl::selects(rule, *mapped)) continue;
    const std::string name = bound_name(snapshot, rule, values);
    if (rule.bind_type() == "management") {
      token.set_type("management");
    } else if (rule.bind_type() == "policy") {
      if (snapshot.item(tables::kAclPolicies, name) && !std::ranges::contains(token.policies(), name))
        token.add_policies(name);
    } else if (const auto role = role_by_name(snapshot, name);
               role && !std::ranges::contains(token.roles(), name, &schema::ACLLink::name)) {
      schema::ACLLink& link = *token.add_roles();
      link.set_id(role->id());
      link.set_name(name);
    }
  }
  if (token.type() == "management") {
    token.clear_policies();
    token.clear_roles();
  } else if (token.policies().empty() && token.roles().empty()) {
    co_return bad_request("no role or policy bindings matched");
  }
  STEPPE_CO_TRY(const std::string name,
                acl::fill_in(method.token_name_format(), values).wrap("failed to generate ACL token name"));
  STEPPE_CO_TRY(const Duration life, acl::read_duration(method.max_token_ttl()));
  token.set_name(to_utf8(name.substr(0, kLongestAclText)));
  for (const char* claim : {"email", "preferred_username", "sub"}) {
    if (token.login().empty()) token.set_login(to_utf8(acl::member(claims, claim).text().substr(0, kLongestAclText)));
  }
  token.set_global(method.token_locality() == "global");
  token.set_create_time(core_.loop.wall().unix_ns);
  token.set_expiration_time(token.create_time() + std::min(life.count(), INT64_MAX - token.create_time()));
  token.set_expiration_ttl(acl::duration_json(life));
  co_return co_await store_token(std::move(token), {}, reply);
}

AclMethods::Done AclMethods::login(const schema::ACLLoginRequest& request, const Call&, Reply& reply) {
  if (request.login_token().empty()) co_return bad_request("invalid login request: missing login token");
  STEPPE_CO_TRY(const schema::ACLAuthMethod method, method_of_login(core_, request.auth_method(), "JWT"));
  const Result<schema::Value> claims = co_await verify(method.config(), std::string(trim(request.login_token())));
  if (!claims.ok()) co_return login_refused(claims.error());
  co_return co_await bind(method, *claims, reply);
}

AclMethods::Done AclMethods::begin_visit(const schema::ACLLoginRequest& request, const Call&, Reply& reply) {
  if (request.client_nonce().empty() || request.client_nonce().size() > kLongestClientNonce)
    co_return bad_request("invalid OIDC auth-url request: missing client nonce, or it is too long");
  STEPPE_CO_TRY(const schema::ACLAuthMethod method, method_of_login(core_, request.auth_method(), "OIDC"));
  const schema::ACLAuthConfig& config = method.config();
  if (!std::ranges::contains(config.redirect_uris(), without_loopback_port(request.redirect_uri()),
                             without_loopback_port))
    co_return bad_request("invalid OIDC auth-url request: the redirect URI is not among AllowedRedirectURIs");
  const Result<schema::Value> provider = co_await discover(config);
  if (!provider.ok()) co_return login_refused(provider.error());
  const std::string state = unguessable(core_.rng);
  Visit visit{.method = method.name(),
              .client_nonce = request.client_nonce(),
              .redirect_uri = request.redirect_uri(),
              .nonce = unguessable(core_.rng),
              .verifier = Secret(config.pkce() ? unguessable(core_.rng) : ""),
              .until = core_.loop.now() + kVisitLasts};
  std::string scopes = "openid";
  for (const std::string& scope : config.scopes()) scopes += scope == "openid" ? "" : " " + scope;
  std::string url = acl::member(*provider, "authorization_endpoint").text();
  url += std::format("{}client_id={}&nonce={}&redirect_uri={}&response_type=code&scope={}&state={}",
                     url.contains('?') ? '&' : '?', percent_encode(config.client_id()), visit.nonce,
                     percent_encode(visit.redirect_uri), percent_encode(scopes), state);
  if (config.pkce()) url += "&code_challenge_method=S256&code_challenge=" + challenge_of(visit.verifier);
  if (visits_.size() >= kMostVisits)
    visits_.erase(std::ranges::min_element(visits_, {}, [](const auto& one) { return one.second.until; }));
  visits_.emplace(state, std::move(visit));
  reply.mutable_auth_url()->set_url(std::move(url));
  co_return Outcome<>();
}

// The claims that the provider gives for the code.
io::Task<Result<schema::Value>> AclMethods::redeem(const schema::ACLAuthMethod& method,
                                                   const schema::ACLLoginRequest& request, const Visit& visit) {
  const schema::ACLAuthConfig& config = method.config();
  STEPPE_CO_TRY(const schema::Value provider, co_await discover(config));
  const std::string& issuer = acl::member(provider, "issuer").text();
  const bool names_itself = acl::member(provider, "authorization_response_iss_parameter_supported").boolean();
  if ((names_itself || !request.issuer().empty()) && request.issuer() != issuer)  // RFC 9207
    co_return Error(Code::kDenied, "invalid or missing issuer parameter in callback");
  std::string form = std::format("grant_type=authorization_code&code={}&redirect_uri={}",
                                 percent_encode(request.code()), percent_encode(visit.redirect_uri));
  if (!visit.verifier.empty()) form += "&code_verifier=" + visit.verifier.reveal();
  acl::WebRequest exchange{.url = acl::member(provider, "token_endpoint").text(),
                           .authority = discovery_authority(config)};
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto item = snapshot.item(tables::kAuthMethods, method.name());
  if (!item || item->modify_index() != method.modify_index())
    co_return Error(Code::kDenied, "the auth method was changed");
  STEPPE_CO_TRY(const Keyring::Opened opened, core_.keyring->open_item(tables::kAuthMethods, *item));
  exchange.form = Secret(std::move(form));
  const Result<std::string> exchanged = co_await exchange_code(core_.settings.acl, provider, std::move(exchange),
                                                               percent_encode(config.client_id()), opened.secret);
  STEPPE_CO_TRY(const schema::Value tokens, provider_json(exchanged));
  const std::string id_token = acl::member(tokens, "id_token").text();
  STEPPE_CO_TRY(schema::Value claims, co_await verify(config, id_token));
  if (acl::member(claims, "iss").text() != issuer ||
      !acl::claim_names(acl::member(claims, "aud"), config.client_id()) ||
      acl::member(claims, "nonce").text() != visit.nonce) {
    co_return Error(Code::kDenied, "it is for another issuer, client or login");
  }
  acl::WebRequest about{.url = acl::member(provider, "userinfo_endpoint").text(),
                        .authority = discovery_authority(config),
                        .authorization = Secret("Bearer " + acl::member(tokens, "access_token").text())};
  if (config.no_user_info() || about.url.empty()) co_return claims;
  const Result<std::string> told = co_await core_.settings.acl.fetch(std::move(about));
  STEPPE_CO_TRY(const schema::Value user, provider_json(told));
  if (acl::member(user, "sub").text() != acl::member(claims, "sub").text())
    co_return Error(Code::kDenied, "the provider's user info is of another subject");
  for (const auto& [name, value] : user.object().fields()) {
    if (name != "iss") (*claims.mutable_object()->mutable_fields())[name] = value;
  }
  co_return claims;
}

AclMethods::Done AclMethods::end_visit(const schema::ACLLoginRequest& request, const Call&, Reply& reply) {
  STEPPE_CO_TRY(const schema::ACLAuthMethod method, method_of_login(core_, request.auth_method(), "OIDC"));
  const auto taken = visits_.extract(request.state());
  const bool ours = !taken.empty() && taken.mapped().method == method.name() &&
                    core_.loop.now() < taken.mapped().until &&
                    equal_in_constant_time(taken.mapped().client_nonce, request.client_nonce()) &&
                    taken.mapped().redirect_uri == request.redirect_uri();
  if (!ours) co_return bad_request("no OIDC request found for client nonce");
  const Result<schema::Value> claims = co_await redeem(method, request, taken.mapped());
  if (!claims.ok()) co_return login_refused(claims.error());
  co_return co_await bind(method, *claims, reply);
}

}  // namespace steppe::server
