#include "agent/tls/record_layer.h"

#include <openssl/err.h>

#include <algorithm>
#include <cstring>

#include "agent/tls/alert.h"
#include "init/base/assert.h"

namespace steppe::tls {

BIO_METHOD* RecordLayer::method() {
  static const std::unique_ptr<BIO_METHOD, Freed<BIO_meth_free>> made = [] {
    std::unique_ptr<BIO_METHOD, Freed<BIO_meth_free>> out(
        BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "link"));
    STEPPE_ASSERT(out && BIO_meth_set_read(out.get(), take) == 1 && BIO_meth_set_write(out.get(), give) == 1 &&
                  BIO_meth_set_ctrl(out.get(), control) == 1);
    return out;
  }();
  return made.get();
}

int RecordLayer::take(BIO* bio, char* into, int size) {
  ByteView& unread = of(bio).unread_;
  BIO_clear_retry_flags(bio);
  if (unread.empty()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const size_t count = std::min(unread.size(), static_cast<size_t>(size));
  std::memcpy(into, unread.data(), count);
  unread = unread.subspan(count);
  return static_cast<int>(count);
}

int RecordLayer::give(BIO* bio, const char* from, int size) {
  of(bio).out_.append(from, static_cast<size_t>(size));
  return size;
}

long RecordLayer::control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

Result<> RecordLayer::start(SSL_CTX* context, void* app_data) {
  ssl_.reset(SSL_new(context));
  BIO* bio = BIO_new(method());
  if (!ssl_ || bio == nullptr) return openssl_error(Code::kExhausted, "make a TLS connection");
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
  SSL_set_app_data(ssl_.get(), app_data);
  return {};
}

io::Task<Result<bool>> RecordLayer::fill(size_t size, io::Deadline deadline) {
  STEPPE_ASSERT(unread_.empty());
  if (in_size_ != size) {
    in_ = std::make_unique_for_overwrite<std::byte[]>(size);
    in_size_ = size;
  }
  const ByteSpan into(in_.get(), in_size_);
  STEPPE_CO_TRY(const size_t count, co_await below_->read(into, std::move(deadline)));
  unread_ = ByteView(in_.get(), count);
  co_return count > 0;
}

io::Task<Result<>> RecordLayer::flush(io::Deadline deadline) {
  while (!out_.empty()) {
    writing_.swap(out_);
    const ByteView bytes = as_bytes(writing_);
    STEPPE_CO_TRY_VOID(co_await below_->write(bytes, deadline));
    writing_.clear();
    constexpr size_t kKept = 1 << 10;  // less than a handshake needs: an idle connection keeps both buffers
    if (writing_.capacity() > kKept) std::string().swap(writing_);
  }
  co_return Result<>();
}

io::Task<Result<size_t>> RecordLayer::read(ByteSpan into, io::Deadline deadline) {
  constexpr size_t kRecord = 256;  // about what TLS adds to a few records
  size_t got = 0;
  while (failed_.ok()) {
    size_t count = 0;
    ERR_clear_error();
    const int code = SSL_read_ex(ssl_.get(), into.data() + got, into.size() - got, &count);
    // OpenSSL gives one record at a time. Those that have come already go with it.
    got += count;
    if (code == 1 && (got == into.size() || unread_.empty())) co_return got;
    if (code == 1) continue;
    const int why = SSL_get_error(ssl_.get(), code);
    if (why != SSL_ERROR_ZERO_RETURN && why != SSL_ERROR_WANT_READ)
      failed_ = openssl_error(code_of_reason(ERR_GET_REASON(ERR_peek_last_error())), "TLS");
    if (got > 0 || why == SSL_ERROR_ZERO_RETURN) co_return got;
    if (!failed_.ok()) break;
    // As large as the reader expects: one that is mostly idle holds little.
    STEPPE_CO_TRY(const bool more, co_await fill(into.size() + kRecord, deadline));
    if (!more) co_return Error(Code::kIo, "TLS: the peer cut the connection");
  }
  co_return failed_.error();
}

io::Task<Result<>> RecordLayer::write(ByteView bytes, io::Deadline deadline) {
  constexpr size_t kAtOnce = 256 << 10;
  while (!bytes.empty()) {
    const ByteView now = bytes.first(std::min(bytes.size(), kAtOnce));
    constexpr size_t kRecord = 16 << 10;  // of plain text at most
    constexpr size_t kOverhead = 22;  // of each: header, kind, tag
    out_.reserve(out_.size() + now.size() + (now.size() / kRecord + 2) * kOverhead);
    size_t count = 0;
    ERR_clear_error();
    if (SSL_write_ex(ssl_.get(), now.data(), now.size(), &count) != 1) co_return openssl_error(Code::kIo, "TLS");
    bytes = bytes.subspan(count);
    STEPPE_CO_TRY_VOID(co_await flush(deadline));
  }
  co_return Result<>();
}

}  // namespace steppe::tls
