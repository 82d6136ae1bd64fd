#include "agent/ingress/tags/route_tags.h"

#include <algorithm>
#include <format>
#include <map>
#include <optional>
#include <ranges>

#include "agent/ingress/tags/punycode.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

constexpr std::string_view kFabioPrefix = "urlprefix-", kTraefikPrefix = "traefik.";
constexpr size_t kMaxLogins = 20, kMaxStrips = 8, kMaxPathBytes = 200, kMaxRuleRoutes = 64, kMaxQuotedBytes = 80;
constexpr size_t kMaxRoutesOfService = 256;
constexpr int kMaxRuleDepth = 8;

using Settings = std::map<std::string, std::string, std::less<>>;

// A route of a proxy that tells its ports apart.
struct PortRoute {
  Route route;
  bool is_http_only = false;
};

bool consists_of(std::string_view text, std::string_view beside_alphanumerics) {
  return std::ranges::all_of(text, [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           beside_alphanumerics.contains(c);
  });
}

std::string shown(std::string_view text) {
  std::string out(text.substr(0, kMaxQuotedBytes));
  std::ranges::replace_if(out, [](unsigned char c) { return c < ' ' || c > '~'; }, '?');
  return "\"" + out + "\"";
}

bool is_host(std::string_view host) {
  const std::vector<std::string_view> labels = split(host, '.');
  const auto is_label = [](std::string_view label) {
    return !label.empty() && label.size() <= 63 && consists_of(label, "-") && label[0] != '-' && label.back() != '-';
  };
  return host.size() <= 253 && std::ranges::all_of(labels, is_label) && !parse_uint(labels.back()).ok();
}

// Caddy refuses its whole file for a label that does not decode.
bool has_broken_punycode(const std::string& host) {
  return std::ranges::any_of(split(host, '.'), [](std::string_view label) {
    return label.starts_with("xn--") && !is_punycode(label.substr(4));
  });
}

bool is_path(std::string_view path) {
  return path.starts_with('/') && path.size() <= kMaxPathBytes && consists_of(path, "/._~-") && !path.contains("//") &&
         !path.contains("/./") && !path.contains("/..");
}

void refuse(Route& route, std::string why, Closes closes) {
  if (route.refusal.empty()) route.refusal = std::move(why);
  route.closes = std::max(route.closes, closes);
}

Route route_to(std::string_view host, std::string_view path) {
  Route out;
  if (host.ends_with('.')) host.remove_suffix(1);
  if (is_host(host)) out.host = lower(host);
  else if (host.empty()) refuse(out, "it has no host name, which a certificate needs", Closes::kNothing);
  else if (host.contains("${")) refuse(out, shown(host) + " has a variable that nothing fills in", Closes::kNothing);
  else if (host.find_first_of("\"'") != host.npos) refuse(out, "its host name has quotes", Closes::kNothing);
  else refuse(out, shown(host) + " is no host name: addresses, ports and wildcards are not served", Closes::kNothing);
  if (has_broken_punycode(out.host)) refuse(out, "what follows xn-- in its name is not Punycode", Closes::kHost);

  if (path.empty() || path == "/") return out;
  if (is_path(path)) out.path = path;
  else refuse(out, "the path " + shown(path) + " may have only letters, digits and /._~-", Closes::kNothing);
  return out;
}

// A route whose path is unknown may guard any request to its host.
void refuse_guarded(Route& route, std::string why) {
  refuse(route, std::move(why), route.refusal.empty() || route.closes == Closes::kPath ? Closes::kPath : Closes::kHost);
}

void add_strip(Route& route, const std::vector<std::string>& prefixes) {
  size_t count = 0;
  for (const std::vector<std::string>& step : route.treatment.strips) count += step.size();
  for (const std::string& prefix : prefixes) {
    if (!is_path(prefix) || ++count > kMaxStrips)
      return refuse_guarded(route, "the prefix " + shown(prefix) + " cannot be stripped");
  }
  if (!prefixes.empty()) route.treatment.strips.push_back(prefixes);
}

// As a name of its own, it would leave the devices without the login that it was meant to require.
bool is_option_after_comma(const Route& before, const Route& route) {
  return before.is_pattern() && !route.is_pattern() && !route.host.empty() && !route.host.contains('.');
}

void read_native(std::string_view value, std::vector<PortRoute>& out) {
  const size_t first = out.size();
  for (const std::string_view address : split(value, ',')) {
    const std::vector<std::string_view> words = split(trim(address), ' ');
    const size_t slash = std::min(words[0].find('/'), words[0].size());
    Route route = route_to(words[0].substr(0, slash), words[0].substr(slash));
    for (size_t i = 1; i < words.size(); ++i) {
      if (words[i] == "public") route.is_public = true;
      else if (words[i] == "login") route.needs_login = true;
      else if (!words[i].empty()) refuse(route, "its option " + shown(words[i]) + " is unknown", Closes::kPath);
    }

    if (out.size() > first && is_option_after_comma(out.back().route, route))
      refuse(out.back().route, std::format("write a space before {}, and no comma", shown(route.host)), Closes::kPath);
    else out.push_back({std::move(route)});
  }
}

// urlprefix-HOST[:PORT]/PATH OPTION...
void read_fabio(std::string_view value, std::vector<PortRoute>& out) {
  const std::vector<std::string_view> words = split(trim(value), ' ');
  const size_t slash = std::min(words[0].find('/'), words[0].size());
  std::string_view host = words[0].substr(0, slash);
  if (host.starts_with(':') || std::ranges::contains(words, "proto=tcp")) return;

  const bool is_http_only = host.ends_with(":80");
  if (is_http_only || host.ends_with(":443")) host = host.substr(0, host.rfind(':'));
  Route route = route_to(host, words[0].substr(slash));
  for (size_t i = 1; i < words.size(); ++i) {
    if (words[i].empty() || words[i] == "proto=http") continue;
    if (words[i].starts_with("strip=")) add_strip(route, {std::string(words[i].substr(6))});
    else
      refuse_guarded(route, "Fabio's option " + shown(words[i].substr(0, words[i].find('='))) + " is not understood");
  }
  out.push_back({std::move(route), is_http_only});
}

// Reads a rule of Host and PathPrefix, joined by &&, || and parentheses, as a list of alternatives.
class RuleReader {
 public:
  struct Match {
    std::string host, path;
  };
  using Matches = std::vector<Match>;

  explicit RuleReader(std::string_view text) : rest_(text) {}

  std::optional<Matches> read() {
    std::optional<Matches> all = any_of(0);
    return trim(rest_).empty() ? all : std::nullopt;
  }

 private:
  bool take(std::string_view token) {
    rest_ = trim(rest_);
    if (!rest_.starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }

  std::optional<Matches> any_of(int depth) {
    Matches out;
    do {
      const std::optional<Matches> more = all_of(depth);
      if (!more || out.size() + more->size() > kMaxRuleRoutes) return std::nullopt;
      out.insert(out.end(), more->begin(), more->end());
    } while (take("||"));
    return out;
  }

  std::optional<Matches> all_of(int depth) {
    Matches out(1);
    do {
      const std::optional<Matches> more = operand(depth);
      if (!more || out.size() * more->size() > kMaxRuleRoutes) return std::nullopt;

      Matches both;
      for (const Match& a : out) {
        for (const Match& b : *more) {
          if ((!a.host.empty() && !b.host.empty()) || (!a.path.empty() && !b.path.empty())) return std::nullopt;
          both.push_back({a.host + b.host, a.path + b.path});
        }
      }
      out = std::move(both);
    } while (take("&&"));
    return out;
  }

  std::optional<Matches> operand(int depth) {
    if (take("(")) {
      const std::optional<Matches> inner = depth < kMaxRuleDepth ? any_of(depth + 1) : std::nullopt;
      return take(")") ? inner : std::nullopt;
    }

    const bool of_host = take("Host(");
    if (!of_host && !take("PathPrefix(")) return std::nullopt;
    Matches out;
    do {
      const char quote = take("`") ? '`' : '"';
      if (quote == '"' && !take("\"")) return std::nullopt;
      const size_t end = rest_.find(quote);
      if (end == 0 || end == std::string_view::npos) return std::nullopt;

      const std::string text(rest_.substr(0, end));
      out.push_back(of_host ? Match{text, ""} : Match{"", text});
      rest_.remove_prefix(end + 1);
    } while (take(","));
    return take(")") ? std::optional(out) : std::nullopt;
  }

  std::string_view rest_;
};

// Returns the settings whose keys begin with `prefix`, without it.
Settings below(const Settings& all, std::string_view prefix) {
  Settings out;
  for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix); ++at)
    out.emplace(at->first.substr(prefix.size()), at->second);
  return out;
}

std::string value_of(const Settings& settings, std::string_view key) {
  const auto found = settings.find(key);
  return found == settings.end() ? "" : found->second;
}

std::vector<std::string> list_of(const Settings& settings, std::string_view key) {
  std::vector<std::string> out;
  const std::string text = value_of(settings, key);
  for (const std::string_view item : split(text, ',')) {
    if (!trim(item).empty()) out.emplace_back(trim(item));
  }
  return out;
}

bool has_only(const Settings& settings, std::initializer_list<std::string_view> keys) {
  return std::ranges::all_of(settings, [&](const auto& entry) { return std::ranges::contains(keys, entry.first); });
}

// Empty if one of them is not understood.
std::vector<Login> read_logins(const std::vector<std::string>& users) {
  std::vector<Login> logins;
  for (const std::string& entry : users) {
    const size_t colon = std::min(entry.find(':'), entry.size());
    const std::string user = entry.substr(0, colon), hash = entry.substr(std::min(colon + 1, entry.size()));
    const bool is_bcrypt = hash.size() == 60 && hash.starts_with("$2") && consists_of(hash, "$./");
    if (!is_bcrypt || user.empty() || user.size() > 64 || !consists_of(user, "._@-") || user[0] == '@' ||
        user == "import" || std::ranges::contains(logins, user, &Login::user))
      return {};
    logins.push_back({user, hash});
  }
  return logins;
}

void add_logins(Route& route, const std::vector<std::string>& users, const std::string& name) {
  if (!route.treatment.logins.empty() || users.empty() || users.size() > kMaxLogins) {
    return refuse_guarded(route,
                          std::format("a route can have one basicauth middleware, with 1 to {} users", kMaxLogins));
  }

  route.treatment.logins = read_logins(users);
  if (route.treatment.logins.empty())
    refuse_guarded(route, "the middleware " + shown(name) + " needs plain user names, each once, and bcrypt hashes");
}

void apply_middleware(const Settings& all, const std::string& written, PortRoute& out) {
  std::string name = lower(written);
  for (const std::string_view provider : {"@docker", "@nomad", "@consulcatalog"}) {
    if (name.ends_with(provider)) name.resize(name.size() - provider.size());
  }

  const Settings own = below(all, "http.middlewares." + name + ".");
  if (own.empty()) {
    refuse_guarded(out.route, "its middleware " + shown(written) + " is not defined in the service's tags");
  } else if (value_of(own, "redirectscheme.scheme") == "https" &&
             has_only(own, {"redirectscheme.scheme", "redirectscheme.permanent"})) {
    return;  // Every name is redirected so.
  } else if (has_only(own, {"stripprefix.prefixes"})) {
    add_strip(out.route, list_of(own, "stripprefix.prefixes"));
  } else if (has_only(own, {"basicauth.users", "basicauth.realm"})) {
    add_logins(out.route, list_of(own, "basicauth.users"), written);
  } else if (has_only(own, {"compress"})) {
    out.route.treatment.compress = lower(value_of(own, "compress")) != "false";
  } else {
    refuse_guarded(out.route, "its middleware " + shown(written) + " is not understood");
  }
}

void apply_entry_points(const Settings& router, PortRoute& out) {
  constexpr std::string_view kPlain[] = {"web", "http"};
  constexpr std::string_view kSecure[] = {"websecure", "web-secure", "https", "secure", "public"};
  const std::vector<std::string> names = list_of(router, "entrypoints");
  const auto among = [&](const auto& known) {
    return std::ranges::any_of(names,
                               [&](const std::string& name) { return std::ranges::contains(known, lower(name)); });
  };

  if (names.empty() || among(kSecure)) return;
  if (among(kPlain)) out.is_http_only = true;
  else refuse_guarded(out.route, "its entry point " + shown(names[0]) + " may be a private one");
}

void apply_service(const Settings& all, const Settings& router, Route& route) {
  const std::string name = lower(value_of(router, "service"));
  const Settings services = below(all, name.empty() ? "http.services." : "http.services." + name + ".");
  if (name.contains('@')) return refuse_guarded(route, "it leads to Traefik's own service " + shown(name));

  for (const auto& [key, value] : services) {
    if (key.ends_with("loadbalancer.server.scheme") && value != "http")
      refuse_guarded(route, "the service speaks " + shown(value) + ", and only http is passed on");
    if (!key.ends_with("loadbalancer.server.port")) continue;

    const uint64_t port = parse_uint(value).value_or(0);
    if (port == 0 || port > 65535 || route.port != 0) refuse_guarded(route, "its service's port is not clear");
    else route.port = static_cast<uint16_t>(port);
  }
}

// Returns the treatment or refusal that all routes of the router share. A short rule can stand for many of them.
Route read_middlewares(const Settings& all, const Settings& router) {
  PortRoute out;
  for (const std::string& name : list_of(router, "middlewares")) {
    if (!out.route.refusal.empty()) break;
    apply_middleware(all, name, out);
  }
  return out.route;
}

void apply_router(const Settings& all, const Settings& router, const Route& middlewares, PortRoute& out) {
  apply_entry_points(router, out);
  if (out.route.closes == Closes::kNothing) {
    out.route.treatment = middlewares.treatment;
    if (!middlewares.refusal.empty()) refuse_guarded(out.route, middlewares.refusal);
  }
  apply_service(all, router, out.route);

  constexpr std::string_view kKnown[] = {"rule", "entrypoints", "middlewares", "service", "tls", "tls.certresolver"};
  for (const auto& [key, value] : router) {
    if (!std::ranges::contains(kKnown, key) && !key.starts_with("tls.domains"))
      refuse_guarded(out.route, "the router's setting " + shown(key) + " is not understood");
  }

  // A priority may put a router with a login in front of those with longer paths. A login whose rule or path is not
  // understood may be meant for any request.
  const bool is_guarded = router.contains("middlewares") || router.contains("tls.options");
  const bool is_unplaced = !out.route.refusal.empty() && out.route.closes == Closes::kNothing;
  if (is_guarded && (router.contains("priority") || is_unplaced)) out.route.closes = Closes::kHost;
}

// Returns refused routes for the hosts that a rule mentions. Without one it may concern every host of the service.
std::vector<Route> unknown_rule(const std::string& rule) {
  std::string quoted = rule;
  std::ranges::replace(quoted, '"', '`');
  const std::vector<std::string_view> parts = split(quoted, '`');

  std::vector<Route> out;
  for (size_t i = 1; i < parts.size() && out.size() < kMaxRuleRoutes; i += 2) {
    if (rule.contains("Host(") && parts[i].contains('.') && is_host(parts[i])) out.push_back({.host = lower(parts[i])});
  }
  if (out.empty()) out.emplace_back();
  for (Route& route : out) route.refusal = "its rule " + shown(rule) + " has more than Host and PathPrefix";
  return out;
}

// `has_https_tag` stands for traefik.enable=true, since a router may be the login of a path of that tag's name.
void read_traefik(const Settings& all, bool has_https_tag, std::vector<PortRoute>& out) {
  const std::string enable = lower(value_of(all, "enable"));
  if (enable == "false") return;

  const Settings routers = below(all, "http.routers.");
  for (const auto& [key, rule] : routers) {
    if (!key.ends_with(".rule") || std::ranges::count(key, '.') != 1 || out.size() > kMaxRoutesOfService) continue;

    std::vector<Route> routes;
    if (const auto matches = RuleReader(rule).read()) {
      for (const RuleReader::Match& match : *matches) routes.push_back(route_to(match.host, match.path));
    } else {
      routes = unknown_rule(rule);
    }

    const Settings router = below(routers, key.substr(0, key.find('.') + 1));
    const Route middlewares = read_middlewares(all, router);
    for (Route& route : routes) {
      route.is_enabled = enable == "true" || has_https_tag;
      apply_router(all, router, middlewares, out.emplace_back(std::move(route)));
    }
  }
}

std::string replaced(std::string_view text, std::string_view part, std::string_view by) {
  return text | std::views::split(part) | std::views::join_with(by) | std::ranges::to<std::string>();
}

}  // namespace

bool is_https_tag(std::string_view tag) { return trim(tag.substr(0, tag.find('='))) == kHttpsTag; }

bool is_route_tag(std::string_view tag) {
  return tag.starts_with(kFabioPrefix) || lower(tag.substr(0, kTraefikPrefix.size())) == kTraefikPrefix ||
         is_https_tag(tag);
}

std::vector<Route> routes_of(const std::vector<std::string>& tags) {
  std::vector<PortRoute> found;
  Settings traefik;
  size_t bytes = 0;
  for (const std::string& written : tags) {
    if (!is_route_tag(written)) continue;
    bytes += written.size();
    if (bytes > kMaxTagBytes) return {{.refusal = "the service has more than 16 KiB of such tags"}};

    const std::string labelled = replaced(written, kNodeNameVariable, kDeviceLabel);
    const std::string_view tag = labelled;
    const size_t equals = std::min(tag.find('='), tag.size());
    const std::string_view key = trim(tag.substr(0, equals)),
                           value = trim(tag.substr(std::min(equals + 1, tag.size())));
    if (tag.starts_with(kFabioPrefix)) read_fabio(tag.substr(kFabioPrefix.size()), found);
    else if (key == kHttpsTag) read_native(value, found);
    else traefik[lower(key.substr(kTraefikPrefix.size()))] = value;
  }
  read_traefik(traefik, std::ranges::any_of(tags, is_https_tag), found);
  if (found.size() > kMaxRoutesOfService) return {{.refusal = "the service has too many routes"}};

  // Port 80 only redirects here, so what was written for it gives way to a route for HTTPS.
  std::vector<Route> out;
  for (const PortRoute& one : found) {
    const auto is_for_https = [&](const PortRoute& other) {
      return !other.is_http_only && other.route.host == one.route.host && other.route.path == one.route.path;
    };
    if (!one.is_http_only || std::ranges::none_of(found, is_for_https)) out.push_back(one.route);
  }

  // A guarded route without a host guards the service's other hosts.
  const auto guard =
      std::ranges::find_if(out, [](const Route& one) { return one.host.empty() && one.closes != Closes::kNothing; });
  const std::string why = guard == out.end() ? "" : guard->refusal;
  for (Route& route : out) {
    if (!why.empty() && !route.host.empty())
      refuse(route, "another route of the service may guard it, and " + why, Closes::kPath);
    if (!route.refusal.empty()) route.treatment = {};
  }

  std::ranges::sort(out);
  out.erase(std::ranges::unique(out).begin(), out.end());
  return out;
}

bool has_other_variables(std::string_view tag) { return replaced(tag, kNodeNameVariable, "").contains("${"); }

Route route_of_device(Route pattern, std::string_view name) {
  pattern.device = name;
  pattern.host = lower(replaced(pattern.host, kDeviceLabel, name));
  if (is_host(pattern.host) && !has_broken_punycode(pattern.host) && !pattern.is_pattern()) return pattern;
  return {.refusal = "the name of node " + shown(name) + " cannot be part of a host name", .device = pattern.device};
}

std::vector<Login> logins_in(std::string_view text) {
  const std::vector<std::string> users = list_of({{"users", replaced(text, "\n", ",")}}, "users");
  return users.size() > kMaxLogins ? std::vector<Login>() : read_logins(users);
}

bool is_private_name(std::string_view host) {
  const auto is_below = [&](std::string_view domain) { return host.ends_with("." + std::string(domain)); };
  return !host.contains('.') || std::ranges::any_of(kPrivateDomains, is_below);
}

}  // namespace steppe::ingress
