#include "agent/tls/server_identity.h"

#include <openssl/ssl.h>

#include <format>
#include <utility>

#include "agent/tls/certificate.h"
#include "agent/tls/tls_stream.h"
#include "init/base/text.h"

namespace steppe::tls {
namespace {

class TlsListener final : public io::Listener {
 public:
  TlsListener(std::unique_ptr<io::Listener> below, std::shared_ptr<std::shared_ptr<void>> context, std::string to_plain_http)
      : below_(std::move(below)), context_(std::move(context)), to_plain_http_(std::move(to_plain_http)) {}
  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline deadline) override {
    STEPPE_CO_TRY(std::unique_ptr<io::Stream> plain, co_await below_->accept(deadline));
    std::unique_ptr<io::Stream> out = serve_tls(std::move(plain), context_->get(), to_plain_http_);
    if (!out) co_return openssl_error(Code::kExhausted, "make a TLS connection");
    co_return out;
  }
  io::Address local() const override { return below_->local(); }

 private:
  std::unique_ptr<io::Listener> below_;
  std::shared_ptr<std::shared_ptr<void>> context_;
  const std::string to_plain_http_;
};

}  // namespace

namespace {

Result<std::shared_ptr<SSL_CTX>> server_context() {
  std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION) != 1) return openssl_error(Code::kExhausted, "make a TLS context");
  // No connection is gone on with later, and none is made anew within itself: less to keep, less to go wrong.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  return context;
}

}  // namespace

Result<ServerIdentity> ServerIdentity::self_signed(const std::string& name) {
  STEPPE_TRY(const Key key, make_key());
  STEPPE_TRY(const Certificate certificate, make_certificate(key.get(), {.subject = name}));
  ServerIdentity out;
  STEPPE_TRY(out.pin_, pin_of(certificate.get()));
  STEPPE_TRY(std::shared_ptr<SSL_CTX> context, server_context());
  if (SSL_CTX_use_certificate(context.get(), certificate.get()) != 1 || SSL_CTX_use_PrivateKey(context.get(), key.get()) != 1) {
    return openssl_error(Code::kExhausted, "make a TLS context");
  }
  out.context_ = std::make_shared<std::shared_ptr<void>>(std::move(context));
  return out;
}

Result<ServerIdentity> ServerIdentity::from_pem(std::string_view certificate, std::string_view key, std::string_view client_authority) {
  ServerIdentity out;
  STEPPE_TRY(std::shared_ptr<SSL_CTX> context, server_context());
  STEPPE_TRY_VOID(use_certificate(context.get(), certificate, key));
  STEPPE_TRY(const std::vector<Certificate> chain, read_certificates(certificate, "certificate"));
  STEPPE_TRY(out.pin_, pin_of(chain.front().get()));
  if (!client_authority.empty()) {
    STEPPE_TRY(const std::vector<Certificate> authorities, read_certificates(client_authority, "certificate of the authority"));
    for (const Certificate& one : authorities) X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), one.get());
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context.get()), X509_V_FLAG_PARTIAL_CHAIN);  // it may be an intermediate one
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  }
  out.context_ = std::make_shared<std::shared_ptr<void>>(std::move(context));
  return out;
}

Result<> ServerIdentity::restrict_to(std::string_view min_version, std::string_view cipher_suites) {
  auto* context = static_cast<SSL_CTX*>(context_->get());
  if (min_version == "tls13") SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  std::string list;
  for (const std::string_view word : split(cipher_suites, ',')) {
    std::string name(trim(word));
    if (name.empty()) continue;
    if (name.ends_with("_POLY1305")) name += "_SHA256";  // Go's older spelling
    const std::string_view ours = OPENSSL_cipher_name(name.c_str());
    if (ours == "(NONE)") return Error(Code::kInvalid, std::format("tls_cipher_suites: \"{}\" is unknown", trim(word)));
    if (!ours.starts_with("TLS_")) list.append(ours).append(":");  // those of TLS 1.3 are always on
  }
  if (!list.empty() && SSL_CTX_set_cipher_list(context, list.c_str()) != 1) return openssl_error(Code::kInvalid, "tls_cipher_suites");
  return {};
}

std::unique_ptr<io::Listener> ServerIdentity::listen(std::unique_ptr<io::Listener> below, std::string to_plain_http) const {
  return std::make_unique<TlsListener>(std::move(below), context_, std::move(to_plain_http));
}

}  // namespace steppe::tls
