#include "agent/fetch/resolving_connector.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <format>

#include "agent/lib/resolver/name_channel.h"
#include "agent/tls/tls_stream.h"
#include "init/base/text.h"
#include "init/io/resolve.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::client {
namespace {

constexpr size_t kMaxProxyHead = 8 << 10;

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

std::string authority(const Url& url) {
  return url.host.find(':') != url.host.npos ? std::format("[{}]:{}", url.host, url.port) : std::format("{}:{}", url.host, url.port);
}

// Asks the proxy for a way to `url`. What follows the answer's head is the other side's: nothing of it may be read here.
io::Task<Result<>> ask_proxy(io::Stream& stream, Url url, Url proxy, io::Deadline deadline) {
  std::string request = std::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\nUser-Agent: steppe\r\n", authority(url));
  if (!proxy.authorization.empty()) request += "Proxy-Authorization: " + proxy.authorization + "\r\n";
  request += "\r\n";
  STEPPE_CO_TRY_VOID(co_await stream.write(as_bytes(request), deadline));
  std::string head;
  while (!head.ends_with("\r\n\r\n") && !head.ends_with("\n\n")) {
    std::array<std::byte, 1> one;
    STEPPE_CO_TRY(const size_t n, co_await stream.read(one, deadline));
    if (n == 0 || head.size() == kMaxProxyHead) co_return Error(Code::kIo, "the proxy does not answer in HTTP");
    head.push_back(static_cast<char>(one[0]));
  }
  const std::string_view status = std::string_view(head).substr(0, head.find('\n'));
  if (!status.starts_with("HTTP/1.") || status.size() < 12 || status[9] != '2') {
    co_return Error(Code::kUnavailable, std::format("the proxy refuses: {}", trim(status.substr(0, 120))));
  }
  co_return Result<>();
}

}  // namespace

Proxies proxies_of_environment() {
  Proxies out{proxy_variable("HTTP_PROXY"), proxy_variable("HTTPS_PROXY"), {"localhost", "127.0.0.0/8", "::1"}};
  const std::string except = variable("NO_PROXY");
  for (std::string_view rule : split(except, ',')) {
    if (!trim(rule).empty()) out.except.emplace_back(trim(rule));
  }
  return out;
}

Result<std::optional<Url>> proxy_for(const Proxies& proxies, const Url& url) {
  const std::string& proxy = url.scheme == "https" ? proxies.https : proxies.http;
  if (proxy.empty() || std::ranges::any_of(proxies.except, [&](const std::string& rule) { return excepted(url, rule); })) return std::optional<Url>();
  STEPPE_TRY(Url out, Url::parse(proxy).wrap("proxy"));
  if (out.scheme == "file") return Error(Code::kInvalid, "the proxy is no http:// or https:// URL");
  return std::optional<Url>(std::move(out));
}

bool ResolvingConnector::whole_url(const Url& url) const {
  const Result<std::optional<Url>> proxy = proxy_for(proxies_, url);
  return proxy.ok() && proxy->has_value() && url.scheme == "http";
}

io::Task<Result<std::unique_ptr<io::Stream>>> ResolvingConnector::reach(Url url, io::Deadline deadline) {
  // Blocks; nothing else runs in this process, and its time is limited from outside.
  STEPPE_CO_TRY(const std::vector<io::Address> addresses, io::resolve(resolver::ask_agent(url.host), url.port));
  co_return co_await io::connect_any(clock_, network_, addresses, deadline);
}

io::Task<Result<std::unique_ptr<io::Stream>>> ResolvingConnector::connect(Url url, bool insecure, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::optional<Url> proxy, proxy_for(proxies_, url));
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await reach(proxy ? *proxy : url, deadline));
  if (proxy && proxy->scheme == "https") {
    STEPPE_CO_TRY(stream, co_await tls::start_tls(std::move(stream), proxy->host, tls::Verify::kYes, deadline));
  }
  if (url.scheme != "https") co_return stream;
  if (proxy) STEPPE_CO_TRY_VOID(co_await ask_proxy(*stream, url, *proxy, deadline));
  tls::ClientTls settings{.authority = authority_, .certificate = certificate_, .key = std::string(key_.reveal()),
                          .verify = insecure ? tls::Verify::kNo : tls::Verify::kYes, .with_host_authorities = true};
  co_return co_await tls::start_tls(std::move(stream), url.host, std::move(settings), deadline);
}

}  // namespace steppe::client
