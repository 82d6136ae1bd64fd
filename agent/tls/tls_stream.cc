#include "agent/tls/tls_stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <format>
#include <vector>

#include "agent/tls/alert.h"
#include "agent/tls/certificate.h"
#include "agent/tls/host_authorities.h"
#include "agent/tls/https_redirect.h"
#include "agent/tls/shown_certificate.h"
#include "init/base/text.h"

namespace steppe::tls {
namespace {

// OpenSSL works on two memory buffers; we carry their bytes to and from the stream.
class TlsStream final : public io::Stream {
 public:
  TlsStream(std::unique_ptr<io::Stream> below, SSL_CTX* context, SSL* ssl, std::string_view to_plain_http = "")
      : below_(std::move(below)), context_(context), ssl_(ssl), to_plain_http_(to_plain_http) {
    in_ = BIO_new(BIO_s_mem());
    out_ = BIO_new(BIO_s_mem());
    BIO_set_mem_eof_return(in_, -1);
    SSL_set_bio(ssl_, in_, out_);
  }
  ~TlsStream() override {
    SSL_free(ssl_);
    SSL_CTX_free(context_);
  }

  io::Task<Result<>> handshake(io::Deadline deadline) {
    while (true) {
      ERR_clear_error();
      const Step step = after(SSL_connect(ssl_));
      STEPPE_CO_TRY_VOID(co_await flush(deadline));
      if (step.why == SSL_ERROR_NONE) co_return Result<>();
      if (step.why != SSL_ERROR_WANT_READ) {
        if (step.reason == SSL_R_WRONG_VERSION_NUMBER) co_return Error(Code::kInvalid, "TLS handshake: the peer speaks something else: is it http:// in place of https://?");
        const long verdict = SSL_get_verify_result(ssl_);
        const bool dates = verdict == X509_V_ERR_CERT_NOT_YET_VALID || verdict == X509_V_ERR_CERT_HAS_EXPIRED;
        const char* hint = dates ? ", or this host's clock is wrong" : "";
        // Such a certificate is rare, and a machine whose clock is not set yet is not: it is worth another try.
        co_return Error(verdict == X509_V_ERR_CERT_NOT_YET_VALID ? Code::kUnavailable : Code::kDenied,
                        "TLS handshake: " + (verdict != X509_V_OK ? X509_verify_cert_error_string(verdict) : step.text) + hint);
      }
      STEPPE_CO_TRY(bool more, co_await fill(deadline));
      if (!more) co_return Error(Code::kIo, "TLS handshake: the peer closed the connection");
    }
  }

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    while (true) {
      size_t n = 0;
      // A server's handshake is part of its first read. Later what TLS itself has to say goes with the next write: two who write
      // at once would mix their bytes.
      const bool shaking_hands = SSL_is_init_finished(ssl_) == 0;
      ERR_clear_error();
      const Step step = after(SSL_read_ex(ssl_, into.data(), into.size(), &n));
      if (shaking_hands) {
        STEPPE_CO_TRY_VOID(co_await flush(deadline));
      }
      if (step.why == SSL_ERROR_NONE) co_return n;
      if (step.why == SSL_ERROR_ZERO_RETURN) co_return size_t{0};
      if (step.why != SSL_ERROR_WANT_READ) {
        if (step.reason == SSL_R_HTTP_REQUEST) co_await answer_plainly(deadline);
        co_return Error(code_of_reason(step.reason), "TLS: " + step.text);
      }
      STEPPE_CO_TRY(bool more, co_await fill(deadline, into.size()));
      // Without the peer's close_notify the end may be an attacker's.
      if (!more) co_return Error(Code::kIo, "TLS: the connection was cut");
    }
  }

  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    while (!bytes.empty()) {
      size_t n = 0;
      ERR_clear_error();
      const Step step = after(SSL_write_ex(ssl_, bytes.data(), bytes.size(), &n));
      STEPPE_CO_TRY_VOID(co_await flush(deadline));
      if (step.why == SSL_ERROR_NONE) {
        bytes = bytes.subspan(n);
        continue;
      }
      if (step.why != SSL_ERROR_WANT_READ) co_return Error(code_of_reason(step.reason), "TLS: " + step.text);
      STEPPE_CO_TRY(bool more, co_await fill(deadline));
      if (!more) co_return Error(Code::kIo, "TLS: the connection was cut");
    }
    co_return Result<>();
  }

  Result<std::string> peer_pin() const { return pin_of(SSL_get0_peer_certificate(ssl_)); }

  X509* peer_certificate() const { return SSL_get0_peer_certificate(ssl_); }

  Result<> shutdown_write() override { return below_->shutdown_write(); }
  io::Address peer() const override { return below_->peer(); }

 private:
  // What OpenSSL says of a call. It keeps that for the thread, where others work as soon as we wait.
  struct Step {
    int why = SSL_ERROR_NONE;  // of SSL_get_error()
    int reason = 0;
    std::string text;
  };
  Step after(int code) const {
    Step out{.why = SSL_get_error(ssl_, code), .reason = ERR_GET_REASON(ERR_peek_last_error()), .text = {}};
    if (out.why != SSL_ERROR_NONE && out.why != SSL_ERROR_WANT_READ) out.text = openssl_text();
    return out;
  }
  io::Task<void> answer_plainly(io::Deadline deadline) {
    const std::string status = location_.empty() ? "400 Bad Request" : "307 Temporary Redirect\r\nLocation: " + location_;
    const std::string answer = std::format("HTTP/1.1 {}\r\nContent-Type: text/plain\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{}",
                                           status, to_plain_http_.size(), to_plain_http_);
    static_cast<void>(co_await below_->write(as_bytes(answer), deadline));
  }
  io::Task<Result<>> flush(io::Deadline deadline) {
    while (const size_t size = std::min(BIO_ctrl_pending(out_), kLargestPiece)) {
      const auto buffer = std::make_unique_for_overwrite<std::byte[]>(size);
      const int n = BIO_read(out_, buffer.get(), static_cast<int>(size));
      if (n <= 0) break;
      STEPPE_CO_TRY_VOID(co_await below_->write({buffer.get(), static_cast<size_t>(n)}, deadline));
    }
    co_return Result<>();
  }
  // Reads about as much at once as the caller expects, so a connection that is mostly idle holds little.
  io::Task<Result<bool>> fill(io::Deadline deadline, size_t expected = 0) {
    const size_t size = std::clamp(expected + expected / 8, kSmallestPiece, kLargestPiece);
    const auto buffer = std::make_unique_for_overwrite<std::byte[]>(size);
    STEPPE_CO_TRY(const size_t n, co_await below_->read({buffer.get(), size}, deadline));
    if (!to_plain_http_.empty() && BIO_number_written(in_) == 0) location_ = https_location(as_text({buffer.get(), n}));
    if (n > 0) BIO_write(in_, buffer.get(), static_cast<int>(n));
    co_return n > 0;
  }

  static constexpr size_t kSmallestPiece = 16 << 10, kLargestPiece = 128 << 10;

  std::unique_ptr<io::Stream> below_;
  SSL_CTX* context_;
  SSL* ssl_;
  BIO* in_;
  BIO* out_;
  const std::string to_plain_http_;
  std::string location_;  // is set if the first bytes were a browser's request in plain HTTP
};

}  // namespace

io::Task<Result<std::unique_ptr<io::Stream>>> start_tls(std::unique_ptr<io::Stream> stream, std::string host, Verify verify, io::Deadline deadline) {
  ClientTls settings;
  settings.verify = verify;
  return start_tls(std::move(stream), std::move(host), std::move(settings), std::move(deadline));
}

namespace {

Result<> set_client(SSL_CTX* context, const ClientTls& settings) {
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_verify(context, settings.verify == Verify::kYes ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, nullptr);
  if (settings.authority.empty() || settings.with_host_authorities) trust_host_authorities(context);
  if (!settings.authority.empty()) {
    STEPPE_TRY(const std::vector<Certificate> authorities, read_certificates(settings.authority, "certificate of the authority"));
    for (const Certificate& one : authorities) X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one.get());
  }
  // An authority is trusted as it is, also when another one signed it.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  if (settings.certificate.empty()) return {};
  return use_certificate(context, settings.certificate, settings.key);
}

}  // namespace

io::Task<Result<std::unique_ptr<io::Stream>>> start_tls(std::unique_ptr<io::Stream> stream, std::string host, ClientTls settings, io::Deadline deadline) {
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  if (context == nullptr) co_return Error(Code::kExhausted, "TLS: " + openssl_text());
  Result<> set = set_client(context, settings);
  SSL* ssl = set.ok() ? SSL_new(context) : nullptr;
  if (ssl == nullptr) {
    SSL_CTX_free(context);
    co_return set.ok() ? Error(Code::kExhausted, "TLS: " + openssl_text()) : set.error();
  }
  auto out = std::make_unique<TlsStream>(std::move(stream), context, ssl);
  if (settings.offers_http2) SSL_set_alpn_protos(ssl, reinterpret_cast<const unsigned char*>("\2h2"), 3);
  if (!settings.server_name.empty()) host = settings.server_name;
  if (is_ip_address(host)) {
    X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str());
  } else {
    SSL_set_tlsext_host_name(ssl, host.c_str());
    SSL_set1_host(ssl, host.c_str());
  }
  STEPPE_CO_TRY_VOID(co_await out->handshake(deadline));
  co_return std::unique_ptr<io::Stream>(std::move(out));
}

io::Task<Result<std::unique_ptr<io::Stream>>> start_pinned_tls(std::unique_ptr<io::Stream> stream, TakePin take, io::Deadline deadline) {
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  if (context == nullptr) co_return openssl_error(Code::kExhausted, "make a TLS context");
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_verify(context, SSL_VERIFY_NONE, nullptr);  // the handshake proves that the server has the key; whose it is says `take`
  SSL* ssl = SSL_new(context);
  if (ssl == nullptr) {
    SSL_CTX_free(context);
    co_return openssl_error(Code::kExhausted, "make a TLS connection");
  }
  auto out = std::make_unique<TlsStream>(std::move(stream), context, ssl);
  STEPPE_CO_TRY_VOID(co_await out->handshake(deadline));
  STEPPE_CO_TRY(const std::string pin, out->peer_pin());
  STEPPE_CO_TRY_VOID(take(pin));
  co_return std::unique_ptr<io::Stream>(std::move(out));
}

io::Task<Result<ShownCertificate>> look_at_certificate(std::unique_ptr<io::Stream> stream, std::string host,
                                                       io::Deadline deadline) {
  STEPPE_CO_TRY(const auto secured, co_await start_tls(std::move(stream), host, Verify::kNo, deadline));
  X509* certificate = static_cast<const TlsStream&>(*secured).peer_certificate();
  if (certificate == nullptr) co_return Error(Code::kDenied, "TLS handshake: the peer has shown no certificate");

  char issuer[128] = "";
  X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), NID_commonName, issuer, sizeof issuer);
  ShownCertificate out{.issuer = issuer};
  out.is_for_host = X509_check_host(certificate, host.data(), host.size(), 0, nullptr) == 1;
  STEPPE_CO_TRY(out.from, parse_rfc3339(date_text(X509_get0_notBefore(certificate))));
  STEPPE_CO_TRY(out.until, parse_rfc3339(date_text(X509_get0_notAfter(certificate))));
  co_return out;
}

std::unique_ptr<io::Stream> serve_tls(std::unique_ptr<io::Stream> stream, void* context, std::string_view to_plain_http) {
  auto* shared = static_cast<SSL_CTX*>(context);
  SSL* ssl = SSL_new(shared);
  if (ssl == nullptr) return nullptr;
  SSL_CTX_up_ref(shared);
  SSL_set_accept_state(ssl);
  return std::make_unique<TlsStream>(std::move(stream), shared, ssl, to_plain_http);
}

}  // namespace steppe::tls
