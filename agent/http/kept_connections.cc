#include "agent/http/kept_connections.h"

#include <array>
#include <cerrno>

namespace steppe::http {
namespace {

// A write must not cross the peer's closing of an idle connection. Agents wait two minutes, and proxies often one.
constexpr Duration kMaxIdle = std::chrono::seconds(20);

}  // namespace

io::Task<std::unique_ptr<io::Stream>> KeptConnections::take() {
  while (!idle_.empty()) {
    Idle last = std::move(idle_.back());
    idle_.pop_back();
    if (clock_.now() - last.since > kMaxIdle) continue;

    // An open connection has nothing to read.
    std::array<std::byte, 1> byte{};
    const Result<size_t> read = co_await last.connection->read(byte, {.at = clock_.now()});
    if (!read.ok() && read.error().code() == Code::kTimeout && read.error().sys_errno() == 0)
      co_return std::move(last.connection);
  }
  co_return nullptr;
}

io::Task<Result<Response>> KeptConnections::call(Client& client, const Request& request, io::Deadline deadline,
                                                 bool& was_sent) {
  was_sent = false;
  while (true) {
    std::unique_ptr<io::Stream> connection = co_await take();
    const bool is_reused = connection != nullptr;
    if (!is_reused) {
      STEPPE_CO_TRY(connection, co_await client.connect(deadline));
    }

    was_sent = true;
    Result<Response> response = co_await client.call_on(*connection, request, deadline);
    if (response.ok() && client.keeps_connection()) add(std::move(connection));

    // The others lead to the same peer.
    const bool is_lost = !response.ok() && response.error().code() != Code::kCancelled;
    const bool is_silent =
        is_lost && (response.error().code() == Code::kTimeout || response.error().sys_errno() == ETIMEDOUT);
    if (is_lost) close();
    if (!is_lost || !is_reused || request.method != "GET" || is_silent) co_return response;
  }
}

}  // namespace steppe::http
