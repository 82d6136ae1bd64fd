#include "agent/acl/auth_method.h"

#include <algorithm>
#include <format>
#include <optional>

#include "agent/acl/jwt.h"
#include "agent/lib/filter/filter.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::acl {
namespace {

constexpr Duration kUsualLeeway = std::chrono::seconds(150);
constexpr Duration kUsualSkew = std::chrono::seconds(60);

// In seconds. Zero is the usual one, and a negative one is none.
double leeway_of(const std::string& json, Duration usual) {
  const Duration given = read_duration(json).value_or(Duration::zero());
  return std::chrono::duration<double>(given == Duration::zero() ? usual : std::max(given, Duration::zero())).count();
}

std::optional<double> time_claim(const schema::Value& claims, const std::string& name) {
  const schema::Value& value = member(claims, name);
  if (value.has_integer()) return static_cast<double>(value.integer());
  return value.has_number() ? std::optional(value.number()) : std::nullopt;
}

// RFC 6901 where it begins with a slash.
const schema::Value& claim_at(const schema::Value& claims, const std::string& place) {
  if (!place.starts_with('/')) return member(claims, place);
  const schema::Value* at = &claims;
  for (const std::string_view step : split(std::string_view(place).substr(1), '/')) {
    std::string name;
    for (size_t i = 0; i < step.size(); ++i) {
      if (step[i] == '~' && i + 1 < step.size()) name += step[++i] == '1' ? '/' : '~';
      else name += step[i];
    }
    const auto size = static_cast<uint64_t>(at->list().items_size());
    const uint64_t index = parse_uint(name).value_or(size);
    at = index < size ? &at->list().items(static_cast<int>(index)) : &member(*at, name);
  }
  return *at;
}

bool is_absent(const schema::Value& value) {
  return value.has_null() || value.kind_case() == schema::Value::KIND_NOT_SET;
}

Result<std::string> claim_text(const schema::Value& value, const std::string& place) {
  if (value.has_text()) return value.text();
  if (value.has_boolean() || value.has_integer() || value.has_number()) return schema::write_json(value);
  return Error(Code::kDenied, std::format("claim \"{}\" is no text, number or boolean", place));
}

void check_auth_config(const std::string& type, schema::ACLAuthConfig& config, std::vector<std::string>& faults) {
  const auto require = [&](bool holds, std::string_view what) {
    if (!holds) faults.push_back(std::format("invalid config: {}", what));
  };
  if (type == "OIDC") {
    require(!config.discovery_url().empty(), "missing OIDCDiscoveryURL");
    require(!config.client_id().empty(), "missing OIDCClientID");
  }
  const int sources =
      int{!config.public_keys().empty()} + int{!config.jwks_url().empty()} + int{!config.discovery_url().empty()};
  require(sources == 1, "exactly one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL is needed");
  require(is_absent(config.client_assertion()), "OIDCClientAssertion is not supported by this version");
  for (const std::string* url : {&config.jwks_url(), &config.discovery_url()})
    require(url->empty() || url->starts_with("https://") || url->starts_with("http://"),
            *url + " is no http or https URL");
  for (const std::string& pem : config.public_keys())
    require(key_of_pem(pem).ok(), "JWTValidationPubKeys: expected a public key or a certificate in PEM");
  for (const std::string& name : config.algorithms())
    require(is_signing_algorithm(name), std::format("unsupported signing algorithm \"{}\"", name));
  for (std::string* json :
       {config.mutable_expiration_leeway(), config.mutable_not_before_leeway(), config.mutable_clock_skew_leeway()}) {
    const Result<Duration> leeway = read_duration(*json);
    require(leeway.ok(), *json + " is no duration");
    *json = duration_json(leeway.value_or(Duration::zero()));
  }
}

}  // namespace

Result<Duration> read_duration(std::string_view json) {
  json = trim(json);
  if (json.empty() || json == "null" || json == R"("")") return Duration::zero();
  if (json.size() > 2 && json.starts_with('"')) return parse_duration(json.substr(1, json.size() - 2));
  STEPPE_TRY(const int64_t nanoseconds, parse_int(json));
  return Duration(nanoseconds);
}

std::string duration_json(Duration duration) { return '"' + format_duration(duration) + '"'; }

std::string invalid_name(std::string_view name) {
  return std::format("invalid name '{}': a name has up to 128 letters, digits and dashes", name);
}

bool is_plain_name(std::string_view name) {
  constexpr size_t kLongestName = 128;
  return !name.empty() && name.size() <= kLongestName && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-';
  });
}

std::vector<std::string> check_auth_method(schema::ACLAuthMethod& method, Duration shortest, Duration longest) {
  std::vector<std::string> faults;
  if (!is_plain_name(method.name())) faults.push_back(invalid_name(method.name()));
  if (method.token_locality() != "local" && method.token_locality() != "global")
    faults.push_back(std::format("invalid token locality '{}'", method.token_locality()));
  if (method.type() != "JWT" && method.type() != "OIDC")
    faults.push_back(std::format("invalid token type '{}'", method.type()));
  if (method.token_name_format().empty()) method.set_token_name_format("${auth_method_type}-${auth_method_name}");
  const Duration life = read_duration(method.max_token_ttl()).value_or(Duration::zero());
  if (life < shortest || life > longest || life <= Duration::zero()) {
    faults.push_back(std::format("invalid MaxTokenTTL value '{}' (should be between {} and {})", format_duration(life),
                                 format_duration(shortest), format_duration(longest)));
  }
  method.set_max_token_ttl(duration_json(life));
  check_auth_config(method.type(), *method.mutable_config(), faults);
  return faults;
}

std::vector<std::string> check_binding_rule(const schema::ACLBindingRule& rule) {
  std::vector<std::string> faults;
  const std::string& type = rule.bind_type();
  if (rule.auth_method().empty()) faults.emplace_back("auth method is missing");
  if (type.empty()) {
    faults.emplace_back("bind type is missing");
  } else if (type == "role" || type == "policy") {
    if (rule.bind_name().empty()) faults.emplace_back("bind name is missing");
  } else if (type != "management") {
    faults.push_back(std::format("unsupported bind type: \"{}\"", type));
  } else if (!rule.bind_name().empty()) {
    faults.emplace_back("bind name should be empty");
  }
  if (rule.selector().empty()) return faults;
  const Result<filter::Filter> selector = filter::Filter::make(rule.selector(), *schema::ACLClaims::descriptor());
  if (!selector.ok()) faults.push_back("selector is invalid: " + selector.error().message());
  return faults;
}

bool claim_names(const schema::Value& claim, const std::string& text) {
  const auto is_it = [&](const schema::Value& value) { return value.has_text() && value.text() == text; };
  return is_it(claim) || std::ranges::any_of(claim.list().items(), is_it);
}

Result<> check_claims(const schema::Value& claims, const schema::ACLAuthConfig& config, WallTime now) {
  const auto issued = time_claim(claims, "iat"), begins = time_claim(claims, "nbf"), ends = time_claim(claims, "exp");
  if (!issued && !begins && !ends) return Error(Code::kDenied, "it has none of the claims iat, nbf and exp");
  // A token that leaves out one end of its time is good for the leeway from the other.
  const double until = ends.value_or(std::max(issued.value_or(0), begins.value_or(0)) +
                                     leeway_of(config.expiration_leeway(), kUsualLeeway));
  const double from = begins.value_or(issued.value_or(until - leeway_of(config.not_before_leeway(), kUsualLeeway)));
  const double seconds = static_cast<double>(now.unix_ns) / 1e9;
  const double skew = leeway_of(config.clock_skew_leeway(), kUsualSkew);
  if (seconds - skew >= until) return Error(Code::kDenied, "it has expired");
  if (seconds + skew < from) return Error(Code::kDenied, "it is not valid yet");
  if (!config.issuers().empty() && !std::ranges::contains(config.issuers(), member(claims, "iss").text()))
    return Error(Code::kDenied, "its issuer is not the method's BoundIssuer");
  const auto is_for = [&](const std::string& audience) { return claim_names(member(claims, "aud"), audience); };
  if (!config.audiences().empty() && std::ranges::none_of(config.audiences(), is_for))
    return Error(Code::kDenied, "its audience is none of the method's BoundAudiences");
  return {};
}

Result<schema::ACLClaims> map_claims(const schema::Value& claims, const schema::ACLAuthConfig& config) {
  schema::ACLClaims out;
  for (const auto& [place, name] : config.claim_mappings()) {
    const schema::Value& claim = claim_at(claims, place);
    if (is_absent(claim)) continue;
    STEPPE_TRY((*out.mutable_value())[name],
               claim.has_list() ? Result<std::string>(schema::write_json(claim)) : claim_text(claim, place));
  }
  for (const auto& [place, name] : config.list_claim_mappings()) {
    const schema::Value& claim = claim_at(claims, place);
    schema::StringList& list = (*out.mutable_list())[name];
    if (!claim.has_list() && !is_absent(claim)) {
      STEPPE_TRY(*list.add_items(), claim_text(claim, place));
    }
    for (const schema::Value& item : claim.list().items()) {
      STEPPE_TRY(*list.add_items(), claim_text(item, place));
    }
  }
  return out;
}

bool selects(const schema::ACLBindingRule& rule, const schema::ACLClaims& claims) {
  if (rule.selector().empty()) return true;
  Result<filter::Filter> selector = filter::Filter::make(rule.selector(), *schema::ACLClaims::descriptor());
  return selector.ok() && selector->matches(claims).value_or(false);
}

Result<std::string> fill_in(std::string_view text, const std::map<std::string, std::string>& values) {
  std::string out;
  for (size_t open = text.find("${"); open != std::string_view::npos; open = text.find("${")) {
    const size_t close = text.find('}', open);
    if (close == std::string_view::npos) return Error(Code::kInvalid, "a ${ is not closed");
    const std::string name(trim(text.substr(open + 2, close - open - 2)));
    const auto value = values.find(name);
    if (value == values.end()) return Error(Code::kInvalid, std::format("this login has no {}", name));
    out.append(text.substr(0, open)).append(value->second);
    text.remove_prefix(close + 1);
  }
  return out.append(text);
}

}  // namespace steppe::acl
