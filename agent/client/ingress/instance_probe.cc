#include "agent/client/ingress/instance_probe.h"

#include <array>
#include <format>

#include "agent/schema/ingress.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr std::string_view kHttpPrefix = "HTTP/";
constexpr Duration kDirectAnswerLimit = std::chrono::seconds(5);
// The servers give a node that is silent less time than this, so only a silent program uses it up.
constexpr Duration kRelayedAnswerLimit = std::chrono::seconds(20);

// The leader names the address itself.
std::string without_address(const Error& error) {
  const std::string& text = error.message();
  const size_t end = text.starts_with("connect ") ? text.find(": ") : std::string::npos;
  return lower(end == std::string::npos ? text : text.substr(end + 2));
}

std::string other_protocol(std::string_view start) {
  const bool is_tls = start.size() > 1 && (start[0] == 0x15 || start[0] == 0x16) && start[1] == 3;
  if (is_tls) return "it speaks TLS, and the ingress sends plain HTTP";
  return start.starts_with("SSH-") ? "it speaks SSH" : "its answer is not HTTP";
}

}  // namespace

io::Task<Result<std::string>> ask_in_http(io::Stream& socket, std::string host, io::Deadline deadline) {
  const std::string request =
      std::format("OPTIONS * HTTP/1.1\r\nHost: {}\r\nUser-Agent: steppe-ingress\r\nConnection: close\r\n\r\n", host);
  // A server may have answered and closed already.
  (void)co_await socket.write(as_bytes(request), deadline);

  std::string start;
  std::array<char, 4096> buffer{};
  while (start.size() < kHttpPrefix.size()) {
    const Result<size_t> count = co_await socket.read(std::as_writable_bytes(std::span(buffer)), deadline);
    if (!count.ok() && count.error().code() == Code::kTimeout) co_return std::string("it does not reply");
    if (!count.ok() && start.empty()) co_return count.error();
    if (!count.ok() || *count == 0) break;
    start.append(buffer.data(), *count);
  }

  if (start.empty()) co_return std::string("it closes the connection without a reply");
  co_return start.starts_with(kHttpPrefix) ? std::string() : other_protocol(start);
}

io::Task<void> try_instance(const InstanceWays& ways, std::string ingress_alloc_id, const schema::IngressTarget& target,
                            std::stop_token stop, schema::IngressAttempt& attempt) {
  if (!target.address().empty()) {
    const auto direct = co_await ways.connect_directly(std::move(ingress_alloc_id), target.address(), stop);
    if (direct.ok() && target.host().empty()) co_return;
    if (direct.ok()) {
      const Result<std::string> answer =
          co_await ask_in_http(*direct->socket, target.host(), io::Deadline::in(ways.loop, kDirectAnswerLimit, stop));
      attempt.set_answer_failure(answer.value_or("it resets the connection"));
      co_return;
    }

    const bool is_silent = direct.error().code() == Code::kTimeout;
    attempt.set_direct_failure(is_silent ? "no answer, as when a firewall drops the connection"
                                         : without_address(direct.error()));
  }
  if (!target.tries_relay()) co_return;

  const io::Deadline deadline = io::Deadline::in(ways.loop, kRelayedAnswerLimit, stop);
  const Result<InstanceConnection> relayed = co_await ways.connect_by_relay(target.alloc_id(), target.port(), stop);
  if (!relayed.ok()) co_return attempt.set_relay_failure(relayed.error().message());

  const Result<std::string> answer = co_await ask_in_http(*relayed->socket, target.host(), deadline);
  if (answer.ok()) co_return attempt.set_answer_failure(*answer);
  attempt.set_relay_failure(without_address(answer.error()));
  attempt.set_node_is_absent(answer.error().code() == Code::kNotFound);
}

}  // namespace steppe::client
