#include "agent/tls/service_mesh.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <format>

#include "agent/lib/url/percent_encoding.h"
#include "agent/tls/record_layer.h"
#include "init/base/concat.h"
#include "init/base/text.h"

namespace steppe::tls {
namespace {

constexpr std::string_view kSpiffe = "spiffe://";

// Percent-encoded, so that no name ends its segment, or the list of names in a certificate.
std::string uri_segment(std::string_view text) { return percent_encode(text, "-._"); }

std::string service_in_certificate(const X509* certificate) {
  const std::unique_ptr<GENERAL_NAMES, Freed<GENERAL_NAMES_free>> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
    return service_in_uri(
        {reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)), static_cast<size_t>(ASN1_STRING_length(uri))});
  }
  return "";
}

class ServiceLink final : public MeshLink {
 public:
  ServiceLink(std::unique_ptr<io::Stream> below, MeshCredentials::Admit admit)
      : records_(std::move(below)), admit_(std::move(admit)) {}

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    return records_.read(into, std::move(deadline));
  }
  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    return records_.write(bytes, std::move(deadline));
  }
  Result<> shutdown_write() override { return records_.below().shutdown_write(); }
  io::Address peer() const override { return records_.below().peer(); }
  const std::string& peer_service() const override { return service_; }

  io::Task<Result<>> finish(io::Deadline deadline) override {
    ERR_clear_error();
    if (SSL_shutdown(records_.ssl()) < 0) co_return openssl_error(Code::kIo, "TLS");
    STEPPE_CO_TRY_VOID(co_await records_.flush(std::move(deadline)));
    co_return shutdown_write();
  }

  Result<> start(SSL_CTX* context, MeshCredentials::Side side) {
    STEPPE_TRY_VOID(records_.start(context, this));
    if (side == MeshCredentials::Side::kCaller) SSL_set_connect_state(records_.ssl());
    else SSL_set_accept_state(records_.ssl());
    return {};
  }

  io::Task<Result<>> shake_hands(io::Deadline deadline) {
    constexpr size_t kFlight = 2 << 10;
    for (bool heard = false;; heard = true) {
      ERR_clear_error();
      const int code = SSL_do_handshake(records_.ssl());
      if (code != 1 && SSL_get_error(records_.ssl(), code) != SSL_ERROR_WANT_READ) {
        const Error why = refusal();
        (void)co_await records_.flush(deadline);  // the alert
        co_return why;
      }
      STEPPE_CO_TRY_VOID(co_await records_.flush(deadline));
      if (code == 1) co_return Result<>();
      const Result<bool> more = co_await records_.fill(kFlight, deadline);
      if (!more.ok() && (heard || more.error().code() == Code::kTimeout)) co_return more.error();
      if (!more.value_or(false))
        co_return Error(heard ? Code::kIo : Code::kCancelled, "the peer closed the connection");
    }
  }

  static int verify(X509_STORE_CTX* store, void*) {
    const auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto& self = *static_cast<ServiceLink*>(SSL_get_app_data(ssl));
    if (X509_verify_cert(store) != 1) {
      self.verdict_ = Error(Code::kDenied, concat({"its certificate is not a valid one of this cluster: ",
                                                   X509_verify_cert_error_string(X509_STORE_CTX_get_error(store))}));
      return 0;
    }
    self.service_ = service_in_certificate(X509_STORE_CTX_get0_cert(store));
    self.verdict_ =
        self.service_.empty() ? Error(Code::kDenied, "its certificate names no service") : self.admit_(self.service_);
    if (!self.verdict_.ok()) X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
    return self.verdict_.ok() ? 1 : 0;
  }

 private:
  Error refusal() const {
    const int reason = ERR_GET_REASON(ERR_peek_last_error());
    const std::string text = openssl_text();
    if (!verdict_.ok()) return verdict_.error();
    if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) return {Code::kDenied, "it shows no certificate"};
    if (reason > SSL_AD_REASON_OFFSET) return {Code::kDenied, "it refuses our certificate: " + text};
    return {Code::kInvalid, "it does not speak TLS: " + text};
  }

  RecordLayer records_;
  const MeshCredentials::Admit admit_;
  Result<> verdict_;
  std::string service_;
};

Order root_order(const std::string& trust_domain, const std::string& subject_suffix) {
  return {.subject = "Steppe Connect authority" + subject_suffix,
          .names = {std::format("{}{}", kSpiffe, uri_segment(trust_domain))},
          .kind = Order::Kind::kAuthority};
}

Result<MeshAuthority> self_signed_root(const std::string& trust_domain, const Key& key, const Order& order) {
  STEPPE_TRY(const Certificate certificate, make_certificate(key.get(), order));
  STEPPE_TRY(std::string text, write_pem(certificate.get()));
  STEPPE_TRY(std::string key_text, write_private_pem(key.get()));
  return MeshAuthority{trust_domain, std::move(text), Secret(std::move(key_text))};
}

Result<std::string> signed_by(const MeshAuthority& authority, const Key& key, const Order& order) {
  STEPPE_TRY(const std::vector<Certificate> issuer, read_certificates(authority.certificate, "the authority"));
  STEPPE_TRY(const Key issuer_key, read_private_key(authority.key.reveal()));
  STEPPE_TRY(const Certificate certificate, make_certificate(key.get(), order, issuer.front().get(), issuer_key.get()));
  return write_pem(certificate.get());
}

}  // namespace

Result<KeyPair> make_key_pair() {
  STEPPE_TRY(const Key key, make_key());
  STEPPE_TRY(std::string private_key, write_private_pem(key.get()));
  STEPPE_TRY(std::string public_key, write_public_pem(key.get()));
  return KeyPair{Secret(std::move(private_key)), std::move(public_key)};
}

Result<MeshAuthority> make_mesh_authority(const std::string& trust_domain) {
  STEPPE_TRY(const Key key, make_key());
  return self_signed_root(trust_domain, key, root_order(trust_domain, ""));
}

// Issuers are looked up by their subject, so each root has its own.
Result<Successor> make_successor(const MeshAuthority& current) {
  STEPPE_TRY(const Key key, make_key());
  STEPPE_TRY(const std::string public_key, write_public_pem(key.get()));
  const Order order = root_order(current.trust_domain, std::format(" {:08x}", crc32c(as_bytes(public_key))));

  Successor next;
  STEPPE_TRY(next.authority, self_signed_root(current.trust_domain, key, order));
  STEPPE_TRY(next.cross_certificate, signed_by(current, key, order));
  return next;
}

std::string service_uri(std::string_view trust_domain, std::string_view datacenter, std::string_view service) {
  return std::format("{}{}/ns/default/dc/{}/svc/{}", kSpiffe, uri_segment(trust_domain), uri_segment(datacenter),
                     uri_segment(service));
}

std::string service_in_uri(std::string_view uri) {
  if (!uri.starts_with(kSpiffe)) return "";
  const std::vector<std::string_view> parts = split(uri.substr(kSpiffe.size()), '/');
  return parts.size() == 7 && parts[1] == "ns" && parts[3] == "dc" && parts[5] == "svc" ? std::string(parts[6]) : "";
}

Result<std::string> sign_service(const MeshAuthority& authority, std::string_view public_key, const std::string& uri,
                                 Validity validity) {
  STEPPE_TRY(const Key key, read_public_key(public_key));
  return signed_by(authority, key, {service_in_uri(uri), {uri}, Order::Kind::kEnd, validity.from, validity.until});
}

Result<MeshCredentials> MeshCredentials::from_pem(std::string_view certificate, std::string_view key,
                                                  std::string_view authority) {
  STEPPE_TRY(const std::vector<Certificate> roots, read_certificates(authority, "the authority"));
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  // Programs that speak Connect themselves may know TLS 1.2 only.
  bool done = context && SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION) == 1 &&
              SSL_CTX_set_num_tickets(context.get(), 0) == 1;
  for (const Certificate& root : roots)
    done = done && X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), root.get()) == 1;
  if (!done) return openssl_error(Code::kExhausted, "make a TLS context");
  STEPPE_TRY_VOID(use_certificate(context.get(), certificate, key));
  // A resumed session would skip the check of the peer's service.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_cert_verify_callback(context.get(), ServiceLink::verify, nullptr);
  MeshCredentials out;
  out.context_ = context;
  return out;
}

io::Task<Result<std::unique_ptr<MeshLink>>> MeshCredentials::shake_hands(std::unique_ptr<io::Stream> below, Side side,
                                                                         Admit admit, io::Deadline deadline) const {
  auto link = std::make_unique<ServiceLink>(std::move(below), std::move(admit));
  STEPPE_CO_TRY_VOID(link->start(static_cast<SSL_CTX*>(context_.get()), side));  // which takes a reference of its own
  STEPPE_CO_TRY_VOID(co_await link->shake_hands(std::move(deadline)));
  co_return std::unique_ptr<MeshLink>(std::move(link));
}

}  // namespace steppe::tls
