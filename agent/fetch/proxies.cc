#include "agent/fetch/proxies.h"

#include <algorithm>
#include <cstdlib>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::client {
namespace {

std::string variable(const char* name) {
  const char* value = std::getenv(name);
  if (value == nullptr || *value == '\0') value = std::getenv(lower(name).c_str());
  return value == nullptr ? "" : value;
}

std::string proxy_variable(const char* name) {
  const std::string value = variable(name);
  return value.empty() || value.contains("://") ? value : "http://" + value;
}

bool excepted(const Url& url, std::string_view rule) {
  rule = trim(rule);
  if (rule == "*") return true;

  // The colons of a bare IPv6 address begin no port.
  const size_t colon = rule.rfind(':');
  if (colon != rule.npos && (colon == rule.find(':') || rule[colon - 1] == ']')) {
    if (rule.substr(colon + 1) != std::to_string(url.port)) return false;
    rule = rule.substr(0, colon);
  }
  if (rule.starts_with('[') && rule.ends_with(']')) rule = rule.substr(1, rule.size() - 2);

  if (const auto address = kernel::IpAddress::parse(url.host); address.ok()) {
    const auto subnet = kernel::IpPrefix::parse(rule);
    return subnet.ok() && subnet->contains(*address);
  }

  if (rule.starts_with("*.")) rule.remove_prefix(1);
  if (rule.empty()) return false;
  const std::string wanted = lower(rule), have = lower(url.host);
  return have == wanted || have.ends_with(wanted.starts_with('.') ? wanted : "." + wanted);
}

}  // namespace

Proxies proxies_of_environment() {
  Proxies out{proxy_variable("HTTP_PROXY"),
              proxy_variable("HTTPS_PROXY"),
              {"localhost", "127.0.0.0/8", "::1", "169.254.0.0/16", ".consul", ".nomad"}};
  const std::string except = variable("NO_PROXY");
  for (std::string_view rule : split(except, ',')) {
    if (!trim(rule).empty()) out.except.emplace_back(trim(rule));
  }
  return out;
}

Result<std::optional<Url>> proxy_for(const Proxies& proxies, const Url& url) {
  if (!url.scheme.starts_with("http")) return std::optional<Url>();

  const std::string& proxy = url.scheme == "https" ? proxies.https : proxies.http;
  if (proxy.empty() ||
      std::ranges::any_of(proxies.except, [&](const std::string& rule) { return excepted(url, rule); }))
    return std::optional<Url>();

  // The proxy's URL may hold a password, so no error quotes it.
  const std::string scheme = scheme_of(proxy);
  Result<Url> out = Url::parse(proxy);
  if (out.ok()) return std::optional<Url>(*std::move(out));
  return Error(Code::kUnsupported, std::format("the proxy in {}_PROXY is no http:// or https:// URL{}",
                                               url.scheme == "https" ? "HTTPS" : "HTTP",
                                               scheme.starts_with("socks") ? ": SOCKS proxies are not supported" : ""));
}

}  // namespace steppe::client
