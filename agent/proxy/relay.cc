#include "agent/proxy/relay.h"

#include <memory>

namespace steppe::proxy {
namespace {

// A connection that is mostly idle holds little, and a busy one needs few system calls.
constexpr size_t kSmallBuffer = 2 << 10, kLargeBuffer = 64 << 10;

io::Task<void> relay_to_link(io::Loop& loop, io::Stream& plain, tls::MeshLink& link, uint64_t& count,
                             io::Scope& connection) {
  const io::Deadline deadline{.stop = connection.token()};
  Result<> done = co_await copy_stream(loop, plain, link, count, deadline);
  if (done.ok()) done = co_await link.finish(deadline);
  // A link that cannot be written may still hold the peer's answer, or its refusal. Its reader ends by itself.
  if (!done.ok() && !done.error().message().starts_with("send")) connection.request_stop();
}

}  // namespace

io::Task<Result<>> copy_stream(io::Loop& loop, io::Stream& from, io::Stream& to, uint64_t& count,
                               io::Deadline deadline) {
  std::unique_ptr<std::byte[]> buffer;
  for (size_t size = 0, wanted = kSmallBuffer;;) {
    if (std::exchange(size, wanted) != wanted) buffer = std::make_unique_for_overwrite<std::byte[]>(size);
    STEPPE_CO_TRY(const size_t got, co_await from.read({buffer.get(), size}, deadline));
    if (got == 0) co_return Result<>();
    count += got;
    STEPPE_CO_TRY_VOID(co_await to.write({buffer.get(), got}, deadline));
    if (got == kLargeBuffer) co_await io::yield(loop);  // neither end may ever make it wait
    if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "stopped");
    wanted = got >= kSmallBuffer / 2 ? kLargeBuffer : kSmallBuffer;
  }
}

io::Task<Result<>> relay(io::Loop& loop, io::Stream& plain, tls::MeshLink& link, RelayCounts counts,
                         io::Scope& connection) {
  connection.spawn(relay_to_link(loop, plain, link, counts.to_link, connection));
  Result<> done = co_await copy_stream(loop, link, plain, counts.to_plain, {.stop = connection.token()});
  if (done.ok()) done = plain.shutdown_write();
  if (!done.ok()) connection.request_stop();
  co_await connection.join();
  co_return done;
}

}  // namespace steppe::proxy
