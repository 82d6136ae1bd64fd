#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>

#include "agent/tls/certificate.h"
#include "init/io/stream.h"

namespace steppe::tls {

// One TLS connection over a stream. OpenSSL works on two pieces of memory, and this carries their bytes.
//
// Reading and writing may overlap: read() alone touches what came in, and write() alone writes below. What reading makes
// OpenSSL say (the answer to a change of keys) waits for the next write, which RFC 8446 4.6.3 allows.
class RecordLayer {
 public:
  explicit RecordLayer(std::unique_ptr<io::Stream> below) : below_(std::move(below)) {}
  RecordLayer(const RecordLayer&) = delete;

  Result<> start(SSL_CTX* context, void* app_data);
  SSL* ssl() const { return ssl_.get(); }
  io::Stream& below() const { return *below_; }

  // 0 after the peer's close_notify. kIo for a connection that is cut without one.
  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline);
  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline);

  // For handshakes. fill() requires that OpenSSL has asked for more, and is false at the stream's end.
  io::Task<Result<bool>> fill(size_t size, io::Deadline deadline);
  io::Task<Result<>> flush(io::Deadline deadline);

 private:
  static BIO_METHOD* method();
  static RecordLayer& of(BIO* bio) { return *static_cast<RecordLayer*>(BIO_get_data(bio)); }
  static int take(BIO* bio, char* into, int size);
  static int give(BIO* bio, const char* from, int size);
  static long control(BIO* bio, int command, long number, void* pointer);

  std::unique_ptr<io::Stream> below_;
  std::unique_ptr<SSL, Freed<SSL_free>> ssl_;
  std::unique_ptr<std::byte[]> in_;  // as it came
  size_t in_size_ = 0;
  ByteView unread_;  // of in_
  Result<> failed_;  // met behind bytes that read() has returned
  std::string out_;  // to be written
  std::string writing_;
};

}  // namespace steppe::tls
