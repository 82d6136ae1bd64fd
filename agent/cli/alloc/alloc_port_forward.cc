// `alloc port-forward` opens one WebSocket for each local connection.
#include <format>

#include "agent/cli/alloc/commands.h"
#include "agent/cli/alloc/exec_session.h"
#include "agent/cli/core/show.h"
#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::cli {
namespace {

constexpr Duration kForwardKeepAlive = std::chrono::seconds(20);
constexpr size_t kForwardedPiece = 63 << 10;
constexpr uint16_t kNormalClosure = 1000;  // RFC 6455, 7.4.1

// UPGRADE-FROM(0.3.0): its agents know only exec's frames.
enum class Framing : uint8_t { kRaw, kExec };

io::Task<void> send_local_bytes(io::Loop& loop, io::Stream& local, http::WebSocket& socket, Framing framing,
                                io::Scope& connection) {
  const std::stop_token stop = connection.token();
  const auto buffer = std::make_unique_for_overwrite<std::byte[]>(kForwardedPiece);
  while (true) {
    const Result<size_t> count =
        co_await local.read({buffer.get(), kForwardedPiece}, io::Deadline::in(loop, kForwardKeepAlive, stop));
    if (!count.ok() && count.error().code() != Code::kTimeout) co_return connection.request_stop();

    const std::string_view bytes = as_text(ByteView(buffer.get(), count.value_or(0)));
    auto sending = !count.ok()                ? socket.send_pong({.stop = stop})
                   : framing == Framing::kRaw ? socket.send_binary(bytes, {.stop = stop})
                                              : socket.send_text(input_frame(bytes), {.stop = stop});
    const Result<> sent = co_await std::move(sending);
    if (!sent.ok() || (count.ok() && *count == 0)) co_return;
  }
}

io::Task<Result<ExecFrame>> next_forwarded_frame(http::WebSocket& socket, Framing framing, std::stop_token stop) {
  STEPPE_CO_TRY(http::WebSocket::Message message, co_await socket.receive({.stop = std::move(stop)}));
  if (message.closed && message.code == kNormalClosure) co_return ExecFrame{.exited = true};
  if (message.closed)
    co_return Error(Code::kUnavailable, message.text.empty() ? "the connection was closed" : message.text);
  if (framing == Framing::kExec) co_return parse_exec_frame(message.text);

  const bool is_end = message.text.empty();
  co_return ExecFrame{.out = std::move(message.text), .out_closed = is_end};
}

io::Task<Result<>> receive_remote_bytes(http::WebSocket& socket, Framing framing, io::Stream& local,
                                        std::stop_token stop) {
  while (true) {
    STEPPE_CO_TRY(const ExecFrame frame, co_await next_forwarded_frame(socket, framing, stop));
    const Result<> written = co_await local.write(as_bytes(frame.out), {.stop = stop});
    if (!written.ok() || frame.exited) co_return Result<>();
    if (frame.out_closed) (void)local.shutdown_write();
  }
}

io::Task<void> forward_connection(Context& context, std::string path, http::Query query, Framing framing,
                                  std::unique_ptr<io::Stream> local, std::stop_token stop) {
  if (framing == Framing::kRaw) query.add("raw", "true");
  const auto socket = co_await context.websocket(std::move(path), std::move(query));
  if (!socket.ok()) {
    fail(context, "forwarding a connection", socket.error());
    co_return;
  }

  io::Scope connection(context.loop());
  const std::stop_callback with_command(stop, [&connection] { connection.request_stop(); });
  connection.spawn(send_local_bytes(context.loop(), *local, **socket, framing, connection));
  const Result<> done = co_await receive_remote_bytes(**socket, framing, *local, connection.token());
  if (!done.ok() && !connection.token().stop_requested()) fail(context, "forwarding a connection", done.error());

  connection.request_stop();
  co_await connection.join();
}

// Finds a wrong port or a missing right before anybody connects.
io::Task<Result<Framing>> check_forward(Context& context, std::string path, http::Query query) {
  query.add("check", "true");
  query.add("raw", "true");
  STEPPE_CO_TRY(const auto socket, co_await context.websocket(std::move(path), std::move(query)));
  STEPPE_CO_TRY(const ExecFrame frame, co_await next_forwarded_frame(*socket, Framing::kRaw, {}));
  co_return frame.out_closed ? Framing::kRaw : Framing::kExec;
}

}  // namespace

io::Task<int> alloc_port_forward(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, "This command takes an allocation and a port");
  const std::vector<std::string_view> ports = split(flags.words()[1], ':');
  const Result<uint64_t> local_port = parse_uint(ports.size() == 2 ? ports.front() : "0");
  if (ports.empty() || ports.size() > 2 || !local_port.ok() || *local_port > UINT16_MAX)
    co_return misused(context, "Expected a port such as http, or a local port from 0 to 65535 before it: 8080:http");

  const Result<std::string> id = co_await alloc_of(context, flags);
  if (!id.ok()) co_return usage(context, id.error().message());
  const std::string path = std::format("/v1/client/allocation/{}/port-forward", *id);
  http::Query query;
  query.add("port", std::string(ports.back()));
  const Result<Framing> framing = co_await check_forward(context, path, query);
  if (!framing.ok()) co_return fail(context, "forwarding the port", framing.error());

  const auto listener = context.network().listen({.ip = "127.0.0.1", .port = static_cast<uint16_t>(*local_port)});
  if (!listener.ok()) co_return fail(context, "opening the local port", listener.error());
  context.ui().line(
      std::format("Forwarding {} to port {} of allocation {:.8}", (*listener)->local().text(), ports.back(), *id));

  io::Scope connections(context.loop());
  while (true) {
    Result<std::unique_ptr<io::Stream>> local = co_await (*listener)->accept({});
    if (!local.ok()) {
      connections.request_stop();
      co_await connections.join();
      co_return fail(context, "accepting a connection", local.error());
    }
    connections.spawn(forward_connection(context, path, query, *framing, *std::move(local), connections.token()));
  }
}

}  // namespace steppe::cli
