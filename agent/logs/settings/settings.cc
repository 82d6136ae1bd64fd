#include "agent/logs/settings/settings.h"

#include <algorithm>
#include <format>

#include "agent/lib/url/url.h"
#include "init/base/text.h"

namespace steppe::logs {
namespace {

constexpr size_t kMostLabels = 16, kLongestLabelName = 32, kLongestLabelValue = 256;

bool alphanumeric_or(std::string_view others, std::string_view text) {
  return std::ranges::all_of(
      text, [&](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || others.contains(c); });
}

constexpr UrlScheme kReceiverSchemes[] = {{"udp", 514}, {"tcp", 514}, {"tcp+tls", 6514}, {"http", 80}, {"https", 443}};

}  // namespace

Result<Address> Address::parse(std::string_view text) {
  const Result<Url> url = Url::parse(text, kReceiverSchemes);
  if (!url.ok() && url.error().code() == Code::kUnsupported) {
    return Error(
        Code::kInvalid,
        "the address must begin with udp://, tcp:// or tcp+tls:// for syslog, or http:// or https:// for Loki");
  }
  if (!url.ok()) return url.error();

  const bool is_ipv6 = url->authority.starts_with('[') && url->host.contains(':');
  if (text.contains('#')) return Error(Code::kInvalid, "the address cannot have a #: write %23 in a password");
  if (!alphanumeric_or(is_ipv6 ? ":." : ".-_", url->host))
    return Error(Code::kInvalid, "the address needs a host name or an IP address");

  Address out;
  out.scheme = url->scheme;
  out.host = lower(url->host);
  out.port = url->port;
  out.path = url->target;
  out.credentials = Secret(url->authorization);
  if (!out.is_loki()) {
    if (out.path.size() > 1 || !out.credentials.empty())
      return Error(Code::kInvalid, "a syslog address has no path, user or password");
    return out;
  }

  if (out.path.size() <= 1) out.path = "/loki/api/v1/push";
  if (!out.path.ends_with("/push") || !alphanumeric_or("/-_.", out.path))
    return Error(Code::kInvalid, "the path of a Loki address must end with /push, as in /loki/api/v1/push");
  return out;
}

std::string Address::origin() const {
  return std::format("{}://{}:{}", scheme, host.contains(':') ? "[" + host + "]" : host, port);
}

bool Settings::allows(const Address& address) const {
  return std::ranges::any_of(allowed_receivers, [&](const std::string& allowed) {
    const Result<Address> exact = Address::parse(allowed);
    return glob_match(exact.ok() ? exact->origin() : lower(allowed), address.origin());
  });
}

Result<int> parse_facility(std::string_view name) {
  // RFC 5424, table 1.
  static constexpr std::string_view kNames[] = {"kern",   "user",   "mail",   "daemon", "auth",     "syslog",
                                                "lpr",    "news",   "uucp",   "cron",   "authpriv", "ftp",
                                                "ntp",    "audit",  "alert",  "clock",  "local0",   "local1",
                                                "local2", "local3", "local4", "local5", "local6",   "local7"};

  const auto* found = std::ranges::find(kNames, name.empty() ? "daemon" : lower(name));
  if (found != std::end(kNames)) return static_cast<int>(found - kNames);
  return Error(Code::kInvalid, std::format("\"{}\" is not a syslog facility such as daemon or local0", name));
}

Result<> check_labels(const Labels& labels) {
  if (labels.size() > kMostLabels) return {Code::kInvalid, std::format("there are more than {} labels", kMostLabels)};

  for (const auto& [name, value] : labels) {
    const bool begins_well = !name.empty() && std::isalpha(static_cast<unsigned char>(name[0])) != 0;
    if (begins_well && alphanumeric_or("_", name) && name.size() <= kLongestLabelName &&
        value.size() <= kLongestLabelValue)
      continue;
    return {Code::kInvalid,
            std::format("label \"{}\": a name begins with a letter and has up to {} letters, digits and "
                        "underscores, and a value has up to {} bytes",
                        name, kLongestLabelName, kLongestLabelValue)};
  }
  return {};
}

}  // namespace steppe::logs
