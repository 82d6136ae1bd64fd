#include "agent/services/catalog/consul/check_definition.h"

#include <algorithm>
#include <format>

#include "agent/lib/url/url.h"
#include "agent/services/catalog/catalog.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/io/host_address.h"

namespace steppe::consul {
namespace {

constexpr Duration kLongestCheckDuration = std::chrono::years(1), kUsualCheckTimeout = std::chrono::seconds(10);
// Consul raises shorter ones to these.
constexpr Duration kShortestInterval = std::chrono::seconds(1), kShortestDeregistration = std::chrono::minutes(1);

// Zero if it is not given.
Result<Duration> duration_of_check(std::string_view key, const std::string& text) {
  Result<Duration> duration = parse_duration(text.empty() ? "0" : text);
  if (duration.ok() && duration->count() >= 0 && *duration <= kLongestCheckDuration) return duration;
  return {Code::kInvalid, std::format("Invalid check: {} must be a duration such as \"30s\"", key)};
}

void unify_spellings(schema::ConsulCheckDefinition& given) {
  if (given.check_id().empty()) given.set_check_id(given.id());
  if (given.service_id().empty()) given.set_service_id(given.service_id_alias());
  if (given.deregister_after().empty()) given.set_deregister_after(given.deregister_after_alias());
  if (given.tls_skip_verify_alias()) given.set_tls_skip_verify(true);
}

Result<> read_check_address(std::string_view text, uint16_t usual_port, CheckDefinition& out) {
  const bool has_no_host = text.starts_with(':') && text.rfind(':') == 0;
  const auto address = io::HostAddress::parse(std::string(has_no_host ? "127.0.0.1" : "").append(text), usual_port);
  if (!address.ok() || address->host.empty() || address->port == 0 || text.find_first_of("/@?#") != text.npos)
    return {Code::kInvalid, std::format("Invalid check: \"{}\" is not HOST:PORT", text)};

  out.host = address->host;
  out.port = address->port;
  return {};
}

Result<> read_check_url(std::string text, CheckDefinition& out) {
  // A port without a host is this machine's.
  const size_t host = scheme_of(text).size() + std::string_view("://").size();
  if (host < text.size() && text[host] == ':') text.insert(host, "127.0.0.1");

  const Result<Url> url = Url::parse(text);
  if (!url.ok() && url.error().code() == Code::kUnsupported)
    return {Code::kInvalid, "Invalid check: HTTP must be a URL that begins with http:// or https://"};
  if (!url.ok()) return url.error().wrap("Invalid check");

  out.tls = url->scheme == "https";
  out.path = url->target;
  if (!url->authorization.empty()) {
    schema::StringList& header = (*out.given.mutable_header())["Authorization"];
    if (header.items().empty()) header.add_items(url->authorization);
  }
  return read_check_address(url->authority, url->port, out);
}

Result<> read_check_target(CheckDefinition& out) {
  const schema::ConsulCheckDefinition& given = out.given;
  if (!given.http().empty()) {
    out.type = "http";
    return read_check_url(given.http(), out);
  }
  if (!given.tcp().empty()) {
    out.type = "tcp";
    return read_check_address(given.tcp(), 0, out);
  }

  out.type = "grpc";
  out.tls = given.grpc_use_tls();
  const size_t slash = given.grpc().find('/');
  if (slash != std::string::npos) out.path = given.grpc().substr(slash + 1);
  return read_check_address(given.grpc().substr(0, slash), 0, out);
}

}  // namespace

bool is_check_status(std::string_view text) {
  return text == catalog::kPassing || text == catalog::kWarning || text == catalog::kCritical;
}

bool is_loopback(std::string_view ip) { return ip.starts_with("127.") || ip == "::1"; }

Result<CheckDefinition> CheckDefinition::parse(schema::ConsulCheckDefinition given) {
  unify_spellings(given);
  if (!given.args().empty() || !given.script_args().empty())
    return {Code::kUnsupported, "Scripts are disabled on this agent: run the service as a job, with a script check"};
  if (given.tcp_use_tls()) return {Code::kUnsupported, "TCPUseTLS is not supported: use an HTTPS or plain TCP check"};
  if (!given.status().empty() && !is_check_status(given.status())) return {Code::kInvalid, "Invalid check: bad Status"};

  CheckDefinition out;
  STEPPE_TRY(out.ttl, duration_of_check("TTL", given.ttl()));
  STEPPE_TRY(out.interval, duration_of_check("Interval", given.interval()));
  STEPPE_TRY(out.timeout, duration_of_check("Timeout", given.timeout()));
  STEPPE_TRY(out.deregister_after, duration_of_check("DeregisterCriticalServiceAfter", given.deregister_after()));
  if (out.deregister_after.count() > 0) out.deregister_after = std::max(out.deregister_after, kShortestDeregistration);

  const bool kinds[] = {out.ttl.count() > 0, !given.http().empty(), !given.tcp().empty(), !given.grpc().empty()};
  if (std::ranges::count(kinds, true) != 1)
    return {Code::kInvalid, "Invalid check: it needs exactly one of TTL, HTTP, TCP and GRPC"};

  out.given = std::move(given);
  out.type = "ttl";
  if (out.ttl.count() > 0) return out;

  if (out.interval.count() == 0)
    return {Code::kInvalid, "Invalid check: Interval must be > 0 for HTTP, TCP and GRPC checks"};
  out.interval = std::max(out.interval, kShortestInterval);
  if (out.timeout.count() == 0) out.timeout = kUsualCheckTimeout;
  STEPPE_TRY_VOID(read_check_target(out));
  return out;
}

Result<> confine_check(const std::string& caller_ip, const std::string& node_ip, CheckDefinition& check) {
  if (!check.connects()) return {};

  check.given.set_disable_redirects(true);
  const std::string& method = check.given.method();
  const bool only_reads = method.empty() || method == "GET" || method == "HEAD";
  if (check.host == caller_ip || (check.host == node_ip && only_reads && !is_loopback(node_ip))) return {};
  return {Code::kDenied, std::format("Permission denied: without ACLs, a check from {} may only reach that address, or "
                                     "read from the node's. Register it over loopback, or turn ACLs on",
                                     caller_ip)};
}

}  // namespace steppe::consul
