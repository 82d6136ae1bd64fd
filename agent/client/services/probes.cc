#include "agent/client/services/probes.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <format>

#include "agent/fetch/dialler.h"
#include "agent/schema/task_cause.h"
#include "agent/services/providers/http_peer.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kOutputLook = std::chrono::milliseconds(20);

tls::ClientTls tls_of(const schema::ServiceCheck& check) {
  return {.server_name = check.tls_server_name(),
          .verify = check.tls_skip_verify() ? tls::Verify::kNo : tls::Verify::kYes};
}

// Returns a result whose output has nothing that the task wrote.
ProbeResult observation(CheckStatus status, std::string_view text, int code = 0) {
  ProbeResult result{status, to_utf8(text.substr(0, kLongestCheckOutput)), code};
  result.observed_bytes = static_cast<uint16_t>(result.output.size());
  return result;
}

// The body of a 200 decides nothing, and may be endless.
io::Task<Result<>> stop_reading(bool& answered) {
  answered = true;
  co_return Error(Code::kCancelled, "enough");
}

io::Task<Result<ProbeResult>> probe_http(Prober with, const CheckSpec& spec, io::Deadline deadline) {
  const schema::ServiceCheck& check = spec.check;
  const std::string url = std::format("{}://{}", check.protocol().empty() ? "http" : lower(check.protocol()),
                                      io::Address{.ip = spec.host, .port = spec.port}.text());
  providers::HttpPeer peer(with.loop, with.network, with.rng,
                           {.url = url,
                            .tls = tls_of(check),
                            .headers = {{"User-Agent", "Steppe Health Check"}, {"Accept", "*/*"}},
                            .catalog = with.catalog,
                            .direct = true});
  http::Request request{.method = check.method().empty() ? "GET" : check.method(), .body = check.body()};
  request.path = check.path().starts_with('/') ? check.path() : "/" + check.path();
  for (size_t at = 0; (at = request.path.find(' ', at)) != std::string::npos;) request.path.replace(at, 1, "%20");
  for (const auto& [name, values] : check.header()) {
    for (const std::string& value : values.items()) request.headers.emplace_back(name, value);
  }
  const std::string asked =
      std::format("HTTP {} {}{}", request.method, url, request.path.substr(0, request.path.find('?')));
  bool answered = false;
  http::BodySink sink = [&answered](std::string_view) { return stop_reading(answered); };
  const auto redirects = spec.follows_redirects ? providers::Redirects::kAsABrowser : providers::Redirects::kNone;
  auto response = co_await peer.call_following(std::move(request), redirects, std::move(deadline), std::move(sink));
  if (!response.ok() && !answered) co_return std::move(response).error().wrap(asked);
  const int code = answered ? 200 : response->status;
  const CheckStatus status = code < (spec.passes_on_3xx ? 400 : 300) ? CheckStatus::kPassing
                             : code == 429                           ? CheckStatus::kWarning
                                                                     : CheckStatus::kCritical;
  ProbeResult result = observation(status, std::format("{}: {} {}", asked, code, http::reason_phrase(code)), code);
  if (code >= 400 && !response->body.empty())
    result.output.append(schema::kCheckBodyMark).append(response->body, 0, kLongestCheckOutput);
  co_return result;
}

io::Task<Result<ProbeResult>> probe_connection(Prober with, const CheckSpec& spec, io::Deadline deadline) {
  const std::string at = io::Address{.ip = spec.host, .port = spec.port}.text();
  const Url url{spec.check.type() != "tcp" && spec.check.grpc_use_tls() ? "tcp+tls" : "tcp", spec.host, spec.port};
  tls::ClientTls trust = tls_of(spec.check);
  trust.offers_http2 = true;

  const Dialler dialler(with.loop, with.network, with.catalog, {});
  STEPPE_CO_TRY(const auto stream, co_await dialler.connect(url, std::move(trust), deadline));
  if (spec.check.type() == "tcp")
    co_return observation(CheckStatus::kPassing, std::format("TCP connect {}: Success", at));

  STEPPE_CO_TRY(const int serving, co_await ask_grpc_health(*stream, spec, deadline));
  co_return observation(serving == 1 ? CheckStatus::kPassing : CheckStatus::kCritical,
                        std::format("gRPC check {}: {}", at, serving == 1 ? "success" : "not serving"));
}

void gather_output(const drivers::ExecSession& session, std::string& into) {
  std::array<char, 1 << 14> buffer;
  for (const int fd : {session.stdout_fd(), session.stderr_fd()}) {
    ssize_t n = 1;
    for (int reads = 0; reads < 8 && (n = ::read(fd, buffer.data(), buffer.size())) > 0; ++reads) {
      into.append(buffer.data(), std::min(static_cast<size_t>(n), kLongestCheckOutput - into.size()));
    }
  }
}

}  // namespace

io::Task<ProbeResult> probe_network(Prober with, const CheckSpec& spec, io::Deadline deadline) {
  auto probe = spec.check.type() == "http" ? probe_http(with, spec, std::move(deadline))
                                           : probe_connection(with, spec, std::move(deadline));
  Result<ProbeResult> result = co_await std::move(probe);
  const bool refused = !result.ok() && result.error().sys_errno() == ECONNREFUSED;
  ProbeResult out = result.ok() ? *std::move(result) : observation(CheckStatus::kCritical, result.error().message());
  out.refused = refused;
  out.output = to_utf8(std::string_view(out.output).substr(0, kLongestCheckOutput));
  co_return out;
}

io::Task<ProbeResult> probe_script(io::Loop& loop, drivers::ExecSession& session, io::Deadline deadline) {
  session.close_stdin();
  std::string output;
  for (bool ended = false; !ended;) {
    const io::Deadline look{std::min(deadline.at, loop.now() + kOutputLook), deadline.stop};
    ended = (co_await io::wait_ready(loop, session.wait_fd(), io::Readiness::kReadable, look)).ok();
    gather_output(session, output);
    if (!ended && (loop.now() >= deadline.at || deadline.stop.stop_requested()))
      co_return observation(CheckStatus::kCritical, "the script has timed out");
  }
  const Result<drivers::ExitResult> exit = session.reap();
  if (!exit.ok()) co_return observation(CheckStatus::kCritical, to_utf8(exit.error().message()));
  co_return ProbeResult{exit->success()   ? CheckStatus::kPassing
                        : exit->code == 1 ? CheckStatus::kWarning
                                          : CheckStatus::kCritical,
                        to_utf8(output)};
}

}  // namespace steppe::client
