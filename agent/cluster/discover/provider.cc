#include "agent/cluster/discover/provider.h"

#include <algorithm>
#include <format>
#include <vector>

#include "init/base/text.h"

namespace steppe::discover {
namespace {

using Kind = Provider::Kind;

struct Known {
  std::string_view name;
  Kind kind;
  std::string_view keys;
};
constexpr std::string_view kHetznerKeys = "label_selector, location, address_type, api_token";
constexpr Known kKnown[] = {
    {"mdns", Kind::kMdns, "service, domain, timeout, v4, v6"},
    {"srv", Kind::kSrv, "service, proto, domain"},
    {"aws", Kind::kAws,
     "tag_key, tag_value, region, addr_type, access_key_id, secret_access_key, session_token, service, endpoint"},
    {"gce", Kind::kGce, "tag_value, label_key, label_value, project_name, zone_pattern, credentials_file"},
    {"azure", Kind::kAzure,
     "tag_name, tag_value, resource_group, vm_scale_set, subscription_id, tenant_id, client_id, secret_access_key, "
     "msft_telemetry_opt_in"},
    {"digitalocean", Kind::kDigitalOcean, "tag_name, region, api_token"},
    {"hetzner", Kind::kHetzner, kHetznerKeys},
    {"hcloud", Kind::kHetzner, kHetznerKeys},
    {"consul", Kind::kConsul, "address, service, tag, token, auth, ca_file, cert_file, key_file, verify_ssl"},
};
constexpr std::string_view kCredentials = "access_key_id, secret_access_key, session_token, api_token, token, auth";
constexpr std::string_view kBlanks = " \t\r\n";

bool listed(std::string_view list, std::string_view word) {
  return std::ranges::any_of(split(list, ','), [word](std::string_view one) { return trim(one) == word; });
}

// An unknown word may be part of a credential: it is repeated only when it looks like a key.
std::string_view printable(std::string_view word) {
  const bool plain = word.size() <= 24 && word.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == word.npos;
  return plain ? word : "<redacted>";
}

// Takes a quoted text from `rest`, or what stands before the first of `ends`.
Result<std::string> take_text(std::string_view& rest, std::string_view ends) {
  std::string out;
  if (!rest.starts_with('"') && !rest.starts_with('\'')) {
    out = rest.substr(0, rest.find_first_of(ends));
    rest = trim(rest.substr(out.size()));
    return out;
  }
  for (size_t at = 1; at < rest.size(); ++at) {
    if (rest[at] == rest.front()) {
      rest = trim(rest.substr(at + 1));
      return out;
    }
    if (rest[at] == '\\' && at + 1 < rest.size() && (rest[at + 1] == '\\' || rest[at + 1] == rest.front())) ++at;
    out += rest[at];
  }
  return Error(Code::kInvalid, "its quote is not closed");
}

Result<> take_pair(std::string_view& rest, Provider& into) {
  constexpr std::string_view kEnds = "= \t\r\n";
  STEPPE_TRY(const std::string key, take_text(rest, kEnds));
  if (key.empty() || !rest.starts_with('=')) return Error(Code::kInvalid, "expected key=value");
  rest = trim(rest.substr(1));
  const bool credential = listed(kCredentials, key);  // base64 may end in '='
  STEPPE_TRY(std::string value, take_text(rest, credential ? kBlanks : kEnds));
  if (rest.starts_with('=')) return Error(Code::kInvalid, "its value is missing, or has '=' and needs double quotes");
  if (std::ranges::any_of(value, [](unsigned char c) { return c < ' '; }))
    return Error(Code::kInvalid, "its value has a control character");
  const std::string shown = credential                                 ? "<redacted>"
                            : value.find_first_of(kEnds) == value.npos ? value
                                                                       : '"' + value + '"';
  into.shown += (into.shown.empty() ? "" : " ") + key + "=" + shown;
  if (!into.values.emplace(key, Secret(std::move(value))).second)
    return Error(Code::kInvalid, "its key is there twice");
  return {};
}

Result<> expect(bool holds, std::string_view what) {
  return holds ? Result<>() : Result<>(Code::kInvalid, "expected " + std::string(what));
}

Result<> check_dns_keys(Provider& provider) {
  for (const auto& [key, value] : provider.values) {
    if (value.empty()) return Error(Code::kInvalid, key + "= names nothing");
  }
  if (provider.kind == Kind::kSrv) {
    STEPPE_TRY_VOID(
        expect(provider.values.contains("service") && provider.values.contains("domain"), "service= and domain="));
    provider.type = "_" + provider.get("service") + "._" + provider.get("proto", "tcp") + "." + provider.get("domain");
  } else {
    provider.type = provider.get("service", "_steppe._tcp") + "." + provider.get("domain", "local");
    if (const size_t dots = provider.type.find(".."); dots != std::string::npos)
      provider.type.erase(dots, 1);  // service=_x._tcp.
  }
  STEPPE_TRY_VOID(expect(provider.type.size() <= 253, "a service and a domain of at most 253 bytes together"));
  STEPPE_TRY(provider.timeout, parse_duration(provider.get("timeout", "1s")).wrap("timeout"));
  return expect(provider.timeout > Duration::zero() && provider.timeout <= std::chrono::minutes(1),
                "a timeout of more than nothing, up to 1m");
}

Result<> check_keys(Provider& provider) {
  const auto has = [&](std::string_view key) { return !provider.get(key).empty(); };
  for (const std::string key : {"addr_type", "address_type"}) {
    STEPPE_TRY_VOID(expect(!has(key) || listed("private_v4, public_v4, public_v6", provider.get(key)),
                           key + "=private_v4, public_v4 or public_v6"));
  }
  switch (provider.kind) {
    case Kind::kMdns:
    case Kind::kSrv: return check_dns_keys(provider);
    case Kind::kAws: {
      const std::string endpoint = provider.get("endpoint", "https://");
      STEPPE_TRY_VOID(
          expect((endpoint.starts_with("https://") || endpoint.starts_with("http://")) && !endpoint.contains('@'),
                 "endpoint=https://HOST"));
      STEPPE_TRY_VOID(expect(provider.get("service", "ec2") == "ec2", "service=ec2: tasks of ECS are not looked for"));
      STEPPE_TRY_VOID(expect(has("access_key_id") == has("secret_access_key"),
                             "both access_key_id= and secret_access_key=, or neither"));
      return expect(has("tag_key") && has("tag_value"), "tag_key= and tag_value=");
    }
    case Kind::kGce:
      return expect(has("label_key") == has("label_value") && (has("tag_value") || has("label_key")),
                    "tag_value=, or label_key= and label_value=");
    case Kind::kAzure:
      return expect(has("tag_name") == has("tag_value") && has("resource_group") == has("vm_scale_set") &&
                        has("tag_name") != has("vm_scale_set"),
                    "either tag_name= and tag_value=, or resource_group= and vm_scale_set=");
    case Kind::kDigitalOcean: return expect(has("tag_name"), "tag_name=");
    case Kind::kConsul:
    case Kind::kHetzner:
    case Kind::kProgram: break;
  }
  return {};
}

}  // namespace

std::string Provider::get(std::string_view key, std::string_view otherwise) const {
  const auto found = values.find(key);
  return found == values.end() || found->second.empty() ? std::string(otherwise) : found->second.reveal();
}

bool is_provider(std::string_view text) { return text.contains('='); }

Result<Provider> parse_provider(std::string_view text) {
  if (text.size() > kLongestProvider)
    return Error(Code::kInvalid, std::format("a provider of more than {} bytes", kLongestProvider));
  Provider out;
  text = trim(text);
  if (constexpr std::string_view kExec = "exec="; text.starts_with(kExec)) {
    const std::string_view command = trim(text.substr(kExec.size()));
    STEPPE_TRY_VOID(expect(!command.empty(), "a program after exec="));
    out.kind = Kind::kProgram;
    out.shown = std::format("exec={}", command.substr(0, command.find(' ')));  // its arguments may be credentials
    out.values.emplace("exec", Secret(std::string(command)));
    return out;
  }
  for (int word = 1; !text.empty(); ++word)
    STEPPE_TRY_VOID(take_pair(text, out).wrap(std::format("word {} of the provider", word)));
  const std::string name = out.get("provider");
  STEPPE_TRY_VOID(expect(!name.empty(), "an address, or provider=NAME among the words"));
  const Known* known = std::ranges::find(kKnown, name, &Known::name);
  if (known == std::end(kKnown)) {
    return Error(Code::kUnsupported, std::format("provider={} is not known: take aws, azure, consul, digitalocean, "
                                                 "gce, hetzner, mdns or srv, or name addresses",
                                                 printable(name)));
  }
  out.kind = known->kind;
  for (const auto& [key, value] : out.values) {
    if (key != "provider" && !listed(known->keys, key))
      return Error(Code::kInvalid,
                   std::format("provider={} has no \"{}\"; it has {}", name, printable(key), known->keys));
  }
  STEPPE_TRY_VOID(check_keys(out).wrap("provider=" + name));
  return out;
}

std::string without_credentials(std::string_view text) {
  if (!is_provider(text)) return std::string(text);
  const Result<Provider> provider = parse_provider(text);
  return provider.ok() ? provider->shown : "provider=<redacted>";
}

}  // namespace steppe::discover
