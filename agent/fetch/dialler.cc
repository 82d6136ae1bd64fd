#include "agent/fetch/dialler.h"

#include <array>
#include <format>

#include "agent/lib/resolver/name_channel.h"
#include "init/base/text.h"
#include "init/io/resolve.h"

namespace steppe::client {
namespace {

constexpr size_t kMaxProxyHead = 8 << 10;

std::string host_and_port(const Url& url) {
  return url.host.find(':') != url.host.npos ? std::format("[{}]:{}", url.host, url.port)
                                             : std::format("{}:{}", url.host, url.port);
}

// Asks the proxy for a way to `url`. What follows the answer's head is the other side's: nothing of it may be read here.
io::Task<Result<>> ask_proxy(io::Stream& stream, Url url, Url proxy, io::Deadline deadline) {
  std::string request = std::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\nUser-Agent: steppe\r\n", host_and_port(url));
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

bool speaks_tls(const Url& url) { return url.scheme == "https" || url.scheme == "tcp+tls"; }

Dialler::Connecting shake_hands(Url url, std::optional<Url> proxy, tls::ClientTls trust,
                                std::unique_ptr<io::Stream> stream, io::Deadline deadline) {
  if (proxy && speaks_tls(*proxy)) {
    STEPPE_CO_TRY(stream, co_await tls::start_tls(std::move(stream), proxy->host, tls::Verify::kYes, deadline));
  }
  if (!speaks_tls(url)) co_return stream;

  if (proxy) STEPPE_CO_TRY_VOID(co_await ask_proxy(*stream, url, *proxy, deadline));
  co_return co_await tls::start_tls(std::move(stream), url.host, std::move(trust), deadline);
}

// For a failure to reach the first hop, whose address alone would not show that it is a proxy.
Error with_proxy_named(const Proxies& proxies, const Url& url, const Error& error) {
  const Result<std::optional<Url>> proxy = proxy_for(proxies, url);
  if (!proxy.ok() || !proxy->has_value()) return error;

  return error.wrap(
      std::format("the proxy in the agent's {}_PROXY is not reached (correct that, or add {} to NO_PROXY)",
                  url.scheme == "https" ? "HTTPS" : "HTTP", url.host));
}

Dialler::Resolving resolve_blocking(std::string host, uint16_t port, io::Deadline) {
  STEPPE_CO_TRY(const std::string listed, resolver::ask_agent(host));
  co_return io::resolve(listed, port);
}

}  // namespace

Dialler::Connecting open_tunnel(Url url, Url proxy, std::unique_ptr<io::Stream> stream, io::Deadline deadline) {
  if (speaks_tls(proxy)) {
    STEPPE_CO_TRY(stream, co_await tls::start_tls(std::move(stream), proxy.host, tls::Verify::kYes, deadline));
  }
  STEPPE_CO_TRY_VOID(co_await ask_proxy(*stream, std::move(url), std::move(proxy), deadline));
  co_return stream;
}

std::string host_header(const Url& url) {
  const std::string both = host_and_port(url);
  return url.port == (url.scheme == "https" ? 443 : 80) ? both.substr(0, both.rfind(':')) : both;
}

Dialler::Dialler(io::Loop& loop, io::Network& network, resolver::CatalogLookup catalog, Proxies proxies)
    : clock_(loop), network_(network), proxies_(std::move(proxies)) {
  resolve_ = [&loop, catalog = std::move(catalog)](std::string host, uint16_t port, io::Deadline deadline) {
    return resolver::resolve(loop, std::move(host), port, std::move(deadline), {catalog});
  };
}

Dialler::Dialler(const Clock& clock, io::Network& network, Proxies proxies)
    : clock_(clock), network_(network), resolve_(resolve_blocking), proxies_(std::move(proxies)) {}

std::optional<Url> Dialler::relay_for(const Url& url) const {
  const Result<std::optional<Url>> proxy = proxy_for(proxies_, url);
  return proxy.ok() && url.scheme == "http" ? *proxy : std::nullopt;
}

io::Task<Result<Dialler::Route>> Dialler::route(Url url, tls::ClientTls trust, io::Deadline deadline) const {
  STEPPE_CO_TRY(std::optional<Url> proxy, proxy_for(proxies_, url));
  const Url& first = proxy ? *proxy : url;

  Route found;
  STEPPE_CO_TRY(found.addresses, co_await resolve_(first.host, first.port, std::move(deadline)));
  if (proxy || speaks_tls(url))
    found.handshake = std::bind_front(shake_hands, std::move(url), std::move(proxy), std::move(trust));
  co_return found;
}

Dialler::Connecting Dialler::connect(Url url, tls::ClientTls trust, io::Deadline deadline) const {
  const Result<Route> way = co_await route(url, std::move(trust), deadline);
  if (!way.ok()) co_return with_proxy_named(proxies_, url, way.error());
  const Route& found = *way;

  auto connected = co_await io::connect_any(clock_, network_, found.addresses, deadline);
  if (!connected.ok()) co_return with_proxy_named(proxies_, url, connected.error());
  std::unique_ptr<io::Stream> stream = *std::move(connected);
  if (!found.handshake) co_return stream;
  co_return co_await found.handshake(std::move(stream), deadline);
}

}  // namespace steppe::client
