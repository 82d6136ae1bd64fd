#include "agent/tls/established_link.h"

#include <algorithm>

namespace steppe::tls {

EstablishedLink::EstablishedLink(std::unique_ptr<io::Stream> below, Agreed agreed, ByteView early)
    : below_(std::move(below)),
      traffic_(agreed.suite, std::move(agreed.sending), std::move(agreed.receiving)),
      suite_(agreed.suite),
      exporter_(std::move(agreed.exporter)),
      certificate_(std::move(agreed.certificate)) {
  traffic_.receive(as_text(early));
}

io::Task<Result<size_t>> EstablishedLink::read(ByteSpan into, io::Deadline deadline) {
  constexpr size_t kAhead = 256;
  while (true) {
    STEPPE_CO_TRY(const size_t got, traffic_.take(into));
    if (got > 0 || into.empty() || traffic_.closed()) co_return got;

    // Records arrive in the reader's buffer where that is large enough, so an idle connection has no other.
    const size_t wanted = traffic_.missing() + kAhead;
    const auto own = wanted > into.size() ? std::make_unique_for_overwrite<std::byte[]>(wanted) : nullptr;
    const ByteSpan space = own ? ByteSpan(own.get(), wanted) : into;
    STEPPE_CO_TRY(const size_t count, co_await below_->read(space, deadline));
    if (count == 0) co_return Error(Code::kIo, "TLS: the peer cut the connection");
    traffic_.receive(as_text(space.first(count)));
  }
}

io::Task<Result<>> EstablishedLink::write(ByteView bytes, io::Deadline deadline) {
  constexpr size_t kAtOnce = 256 << 10;
  while (!bytes.empty()) {
    const size_t count = std::min(bytes.size(), kAtOnce);
    const std::string records = traffic_.seal(as_text(bytes.first(count)));
    bytes = bytes.subspan(count);
    STEPPE_CO_TRY_VOID(co_await below_->write(as_bytes(records), deadline));
  }
  co_return Result<>();
}

}  // namespace steppe::tls
