#include "agent/services/proxy/relay.h"

#include <memory>

namespace steppe::proxy {
namespace {

// A connection that is mostly idle holds little, and a busy one needs few system calls.
constexpr size_t kSmallBuffer = 2 << 10, kLargeBuffer = 64 << 10;

io::Task<void> relay_to_link(io::Loop& loop, io::Stream& plain, tls::MeshLink& link, uint64_t& count,
                             io::Scope& connection) {
  const io::Deadline deadline{.stop = connection.token()};
  const Result<CopyEnd> end = co_await copy_stream(loop, plain, link, count, deadline);
  // A link that cannot be written may still hold the peer's answer, or its refusal. Its reader ends by itself.
  if (!end.ok()) connection.request_stop();
  else if (*end == CopyEnd::kSourceEnded) (void)co_await link.finish(deadline);
}

}  // namespace

io::Task<Result<CopyEnd>> copy_stream(io::Loop& loop, io::Stream& from, io::Stream& to, uint64_t& count,
                                      io::Deadline deadline) {
  std::unique_ptr<std::byte[]> buffer;
  for (size_t size = 0, wanted = kSmallBuffer;;) {
    if (std::exchange(size, wanted) != wanted) buffer = std::make_unique_for_overwrite<std::byte[]>(size);
    STEPPE_CO_TRY(const size_t got, co_await from.read({buffer.get(), size}, deadline));
    if (got == 0) co_return CopyEnd::kSourceEnded;
    count += got;
    const Result<> written = co_await to.write({buffer.get(), got}, deadline);
    if (!written.ok()) co_return CopyEnd::kWriteFailed;
    if (got == kLargeBuffer) co_await io::yield(loop);  // neither end may ever make it wait
    if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "stopped");
    wanted = got >= kSmallBuffer / 2 ? kLargeBuffer : kSmallBuffer;
  }
}

io::Task<Result<>> relay(io::Loop& loop, io::Stream& plain, tls::MeshLink& link, RelayCounts counts,
                         io::Scope& connection) {
  connection.spawn(relay_to_link(loop, plain, link, counts.to_link, connection));
  const Result<CopyEnd> end = co_await copy_stream(loop, link, plain, counts.to_plain, {.stop = connection.token()});
  if (!end.ok() || *end == CopyEnd::kWriteFailed || !plain.shutdown_write().ok()) connection.request_stop();
  co_await connection.join();
  co_return end.ok() ? Result<>() : end.error();
}

}  // namespace steppe::proxy
