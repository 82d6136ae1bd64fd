#include "agent/tls/mutual.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <array>
#include <format>
#include <optional>

#include "agent/tls/certificate.h"
#include "agent/tls/record_layer.h"
#include "agent/tls/vouched_time.h"
#include "init/base/assert.h"
#include "init/base/bytes.h"
#include "init/base/secret.h"

namespace steppe::tls {

struct Credentials::State {
  std::string certificate;
  Secret key;
  std::string public_key;
  std::string pin;
  std::vector<std::string> root_pins;
  std::shared_ptr<SSL_CTX> context;
  const Clock* clock = nullptr;
  bool has_authority = false;
  bool takes_strangers = false;
};

namespace {

constexpr std::string_view kProtocol = "\x08steppe/1";  // with its length, as ALPN lists it (RFC 7301)
// The end that was called says this once it has taken the other's certificate. In TLS 1.3 the end that dialled is done
// before that, and would learn of a refusal from its first read, after it has sent who knows what.
constexpr std::byte kWelcome{1};

// What was wrong with a peer's certificate. Its dates are the last thing to be wrong: they count only when nothing else is.
struct Verdict {
  int fault = X509_V_OK;
  int dates = X509_V_OK;
  std::string text;

  bool only_dates() const { return fault == X509_V_OK && dates != X509_V_OK; }
};

class SecureLink final : public Link {
 public:
  SecureLink(std::unique_ptr<io::Stream> below, const Clock& clock, bool has_authority, bool takes_strangers)
      : records_(std::move(below)), clock_(clock), has_authority_(has_authority), takes_strangers_(takes_strangers) {}

  Result<> start(SSL_CTX* context) { return records_.start(context, this); }
  io::Task<Result<>> shake_hands(bool dialled, io::Deadline deadline);

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    return records_.read(into, std::move(deadline));
  }
  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    renew_worn_key(bytes.size());
    return records_.write(bytes, std::move(deadline));
  }
  Result<> shutdown_write() override { return records_.below().shutdown_write(); }
  io::Address peer() const override { return records_.below().peer(); }
  const PeerCertificate& peer_certificate() const override { return certificate_; }
  Result<std::string> export_key(std::string_view label, size_t bytes) const override;

  static int verify(X509_STORE_CTX* store, void*);

 private:
  static int note_fault(int fine, X509_STORE_CTX* store);

  io::Task<Result<>> greet(bool dialled, io::Deadline deadline);
  Error refusal();  // why the handshake failed
  Result<> look_at_peer();
  void renew_worn_key(size_t bytes);

  RecordLayer records_;
  const Clock& clock_;
  const bool has_authority_;
  const bool takes_strangers_;
  Verdict verdict_;
  PeerCertificate certificate_;
  uint64_t records_under_key_ = 0;
};

// ---- OpenSSL's side ----

int SecureLink::note_fault(int fine, X509_STORE_CTX* store) {
  if (fine == 1) return 1;
  const auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& self = *static_cast<SecureLink*>(SSL_get_app_data(ssl));
  Verdict& verdict = self.verdict_;
  const int code = X509_STORE_CTX_get_error(store);
  const bool dates = code == X509_V_ERR_CERT_HAS_EXPIRED || code == X509_V_ERR_CERT_NOT_YET_VALID;
  // Dates may be those of a certificate on the way to the authority; all else is about the peer.
  const X509* certificate = dates ? X509_STORE_CTX_get_current_cert(store) : X509_STORE_CTX_get0_cert(store);
  const std::vector<std::string> names = names_of(certificate);
  const std::string whose = names.empty() ? std::string("its certificate") : "the certificate of " + names.front();
  if (dates) {
    if (verdict.fault == X509_V_OK && verdict.dates == X509_V_OK) {
      const std::chrono::sys_seconds now{std::chrono::seconds(self.clock_.wall().unix_ns / 1'000'000'000)};
      verdict.text = std::format(
          "{} is good from {} until {}, and the clock here says {:%Y-%m-%dT%H:%M:%SZ}: it needs a new one, or the "
          "clock is wrong",
          whose, date_text(X509_get0_notBefore(certificate)), date_text(X509_get0_notAfter(certificate)), now);
    }
    verdict.dates = code;
  } else if (verdict.fault == X509_V_OK) {
    verdict.fault = code;
    verdict.text = std::format("{} is not one of our authority: {}", whose, X509_verify_cert_error_string(code));
  }
  return 1;  // all faults are looked at
}

// In place of OpenSSL's own verdict: our clock, and no authority means that nobody is asked.
int SecureLink::verify(X509_STORE_CTX* store, void*) {
  const auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& self = *static_cast<SecureLink*>(SSL_get_app_data(ssl));
  if (!self.has_authority_) {
    self.verdict_ = {.fault = X509_V_ERR_CERT_UNTRUSTED, .text = "there is no authority here that could vouch for it"};
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
  }
  X509_VERIFY_PARAM_set_time(X509_STORE_CTX_get0_param(store), self.clock_.wall().unix_ns / 1'000'000'000);
  X509_STORE_CTX_set_verify_cb(store, note_fault);
  const int checked = X509_verify_cert(store);
  Verdict& verdict = self.verdict_;
  if (checked != 1 && verdict.fault == X509_V_OK) {
    verdict.fault = X509_STORE_CTX_get_error(store);
    verdict.text = std::format("its certificate cannot be checked: {}", X509_verify_cert_error_string(verdict.fault));
  }
  if (verdict.fault == X509_V_OK && verdict.dates == X509_V_OK) return 1;
  if (std::tm from{}; verdict.only_dates() && verdict.dates == X509_V_ERR_CERT_NOT_YET_VALID &&
                      ASN1_TIME_to_tm(X509_get0_notBefore(X509_STORE_CTX_get0_cert(store)), &from) == 1 &&
                      from.tm_year < 200)
    vouched_unix_ns = int64_t{::timegm(&from)} * 1'000'000'000;

  // What the peer is told: its dates, or that nobody vouches for it.
  X509_STORE_CTX_set_error(store, self.takes_strangers_  ? X509_V_OK
                                  : verdict.only_dates() ? X509_V_ERR_CERT_HAS_EXPIRED
                                                         : X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY);
  return self.takes_strangers_ ? 1 : 0;
}

// AES-GCM is good for about 2^24.5 records (RFC 8446, 5.5), and OpenSSL replaces a key only when it is asked to.
void SecureLink::renew_worn_key(size_t bytes) {
  constexpr uint64_t kMaxRecordsPerKey = 1 << 24;
  records_under_key_ += bytes / SSL3_RT_MAX_PLAIN_LENGTH + 1;
  if (records_under_key_ < kMaxRecordsPerKey) return;
  if (SSL_key_update(records_.ssl(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1) records_under_key_ = 0;
}

// ---- The handshake ----

Error SecureLink::refusal() {
  const int reason = ERR_GET_REASON(ERR_peek_last_error());
  const std::string text = openssl_text();
  if (!takes_strangers_ && has_authority_ && !verdict_.text.empty()) {
    return Error(verdict_.only_dates() ? Code::kUnavailable : Code::kDenied, "refused: " + verdict_.text);
  }
  switch (reason) {
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return Error(Code::kUnavailable, "the peer refuses our certificate: by its clock the dates do not hold");
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return Error(Code::kDenied, "the peer refuses our certificate: it is not one of its authority");
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_TLSV1_ALERT_ACCESS_DENIED: return Error(Code::kDenied, "the peer refuses our certificate: " + text);
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE: return Error(Code::kDenied, "the peer shows no certificate");
    default: return Error(Code::kInvalid, "not one of our agents: " + text);
  }
}

io::Task<Result<>> SecureLink::shake_hands(bool dialled, io::Deadline deadline) {
  constexpr size_t kFlight = 4 << 10;
  if (dialled) {
    SSL_set_connect_state(records_.ssl());
  } else {
    SSL_set_accept_state(records_.ssl());
  }
  for (bool first = true;; first = false) {
    ERR_clear_error();
    const int code = SSL_do_handshake(records_.ssl());
    if (code == 1) break;
    if (SSL_get_error(records_.ssl(), code) != SSL_ERROR_WANT_READ) {
      Error why = refusal();
      static_cast<void>(co_await records_.flush(deadline));  // the peer is told, if it listens
      co_return why;
    }
    STEPPE_CO_TRY_VOID(co_await records_.flush(deadline));
    STEPPE_CO_TRY(const bool more, co_await records_.fill(kFlight, deadline));
    if (!more && first && !dialled)
      co_return Error(Code::kCancelled, "the peer cut the connection before it sent anything");
    if (!more) co_return Error(Code::kIo, "the peer cut the connection");
  }
  STEPPE_CO_TRY_VOID(look_at_peer());
  co_return co_await greet(dialled, std::move(deadline));
}

io::Task<Result<>> SecureLink::greet(bool dialled, io::Deadline deadline) {
  std::array<std::byte, 1> word{kWelcome};
  if (!dialled) co_return co_await write(word, std::move(deadline));
  STEPPE_CO_TRY_VOID(co_await records_.flush(deadline));
  while (true) {
    size_t count = 0;
    ERR_clear_error();
    const int code = SSL_read_ex(records_.ssl(), word.data(), word.size(), &count);
    if (code == 1) break;
    if (SSL_get_error(records_.ssl(), code) != SSL_ERROR_WANT_READ) co_return refusal();
    constexpr size_t kFew = 1 << 10;
    STEPPE_CO_TRY(const bool more, co_await records_.fill(kFew, deadline));
    if (!more) co_return Error(Code::kIo, "the peer cut the connection");
  }
  if (word[0] != kWelcome) co_return Error(Code::kInvalid, "not one of our agents: an unknown greeting");
  co_return Result<>();
}

Result<> SecureLink::look_at_peer() {
  const unsigned char* protocol = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(records_.ssl(), &protocol, &size);
  if (std::string_view(reinterpret_cast<const char*>(protocol), size) != kProtocol.substr(1)) {
    return Error(Code::kInvalid, "not one of our agents: it speaks TLS, but not " + std::string(kProtocol.substr(1)));
  }
  const X509* certificate = SSL_get0_peer_certificate(records_.ssl());
  if (certificate == nullptr) return Error(Code::kDenied, "the peer shows no certificate");
  certificate_.names = names_of(certificate);
  STEPPE_TRY(certificate_.key_pin, pin_of(certificate));
  certificate_.trusted = verdict_.fault == X509_V_OK && verdict_.dates == X509_V_OK;
  certificate_.fault = verdict_.text;

  const STACK_OF(X509)* chain = SSL_get0_verified_chain(records_.ssl());
  if (certificate_.trusted && chain != nullptr) {
    STEPPE_TRY(certificate_.root_pin, pin_of(sk_X509_value(chain, sk_X509_num(chain) - 1)));
  }
  return {};
}

Result<std::string> SecureLink::export_key(std::string_view label, size_t bytes) const {
  std::string out(bytes, '\0');
  auto* into = reinterpret_cast<unsigned char*>(out.data());
  if (SSL_export_keying_material(records_.ssl(), into, bytes, label.data(), label.size(), nullptr, 0, 0) != 1) {
    return openssl_error(Code::kInvalid, std::format("export a key for \"{}\"", label));
  }
  return out;
}

// ---- What is shared by all connections ----

int choose_protocol(SSL*, const unsigned char** out, unsigned char* size, const unsigned char* offered,
                    unsigned offered_size, void*) {
  auto* chosen = const_cast<unsigned char**>(out);
  const auto* ours = reinterpret_cast<const unsigned char*>(kProtocol.data());
  const int found =
      SSL_select_next_proto(chosen, size, ours, static_cast<unsigned>(kProtocol.size()), offered, offered_size);
  return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

Result<std::shared_ptr<SSL_CTX>> make_context(const std::vector<Certificate>& chain, EVP_PKEY* key,
                                              const std::vector<Certificate>& authority) {
  std::shared_ptr<SSL_CTX> out(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  SSL_CTX* context = out.get();
  bool done = context != nullptr && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
              SSL_CTX_set_alpn_protos(context, reinterpret_cast<const unsigned char*>(kProtocol.data()),
                                      static_cast<unsigned>(kProtocol.size())) == 0 &&
              SSL_CTX_set_num_tickets(context, 0) == 1;
  if (!done) return openssl_error(Code::kExhausted, "make a TLS context");
  if (SSL_CTX_use_certificate(context, chain.front().get()) != 1) return openssl_error(Code::kInvalid, "certificate");
  if (SSL_CTX_use_PrivateKey(context, key) != 1)
    return openssl_error(Code::kInvalid, "the key is not the certificate's");
  for (size_t i = 1; i < chain.size(); ++i) done = done && SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  for (const Certificate& root : authority) done = done && X509_STORE_add_cert(store, root.get()) == 1;
  // An authority is trusted as it is, also when another one signed it.
  done = done && X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN) == 1;
  if (!done) return openssl_error(Code::kExhausted, "make a TLS context");
  SSL_CTX_set_alpn_select_cb(context, choose_protocol, nullptr);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  // 32 KiB less for an idle connection; the peer has the authority's certificate itself.
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_cert_verify_callback(context, SecureLink::verify, nullptr);
  return out;
}

}  // namespace

// ---- Credentials ----

Result<Credentials> Credentials::generate(const std::string& name) {
  if (!is_dns_name(name)) return Error(Code::kInvalid, std::format("not a name for a certificate: \"{}\"", name));
  STEPPE_TRY(const Key key, make_key());
  STEPPE_TRY(const Certificate certificate, make_certificate(key.get(), {.subject = name, .names = {name}}));
  STEPPE_TRY(const std::string text, write_pem(certificate.get()));
  STEPPE_TRY(const std::string key_text, write_private_pem(key.get()));
  return from_pem(text, key_text, {});
}

Result<Credentials> Credentials::from_pem(std::string_view certificate, std::string_view key,
                                          std::string_view authority, const Clock& clock) {
  STEPPE_TRY(const std::vector<Certificate> chain, read_certificates(certificate, "certificate"));
  STEPPE_TRY(const Key private_key, read_private_key(key));
  std::vector<Certificate> roots;
  if (!authority.empty()) {
    STEPPE_TRY(roots, read_certificates(authority, "certificate of the authority"));
  }
  auto state = std::make_shared<State>();
  STEPPE_TRY(state->context, make_context(chain, private_key.get(), roots));
  STEPPE_TRY(state->pin, pin_of(chain.front().get()));
  STEPPE_TRY(state->public_key, write_public_pem(private_key.get()));
  for (const Certificate& root : roots) {
    STEPPE_TRY(state->root_pins.emplace_back(), pin_of(root.get()));
  }
  state->certificate = certificate;
  state->key = Secret(std::string(key));
  state->clock = &clock;
  state->has_authority = !roots.empty();
  return Credentials(std::move(state));
}

Credentials Credentials::taking_strangers() const {
  auto state = std::make_shared<State>(*state_);
  state->takes_strangers = true;
  return Credentials(std::move(state));
}

std::string Credentials::certificate_pem() const { return state_->certificate; }
std::string Credentials::key_pem() const { return state_->key.reveal(); }
std::string Credentials::public_key_pem() const { return state_->public_key; }
const std::string& Credentials::key_pin() const { return state_->pin; }
bool Credentials::trusts(const std::string& root_pin) const {
  return std::ranges::contains(state_->root_pins, root_pin);
}

io::Task<Result<std::unique_ptr<Link>>> Credentials::connect(std::unique_ptr<io::Stream> below,
                                                             io::Deadline deadline) const {
  return establish(state_, std::move(below), true, std::move(deadline));
}
io::Task<Result<std::unique_ptr<Link>>> Credentials::accept(std::unique_ptr<io::Stream> below,
                                                            io::Deadline deadline) const {
  return establish(state_, std::move(below), false, std::move(deadline));
}

// The state is held, as the credentials may be replaced while a handshake lasts.
io::Task<Result<std::unique_ptr<Link>>> Credentials::establish(std::shared_ptr<const State> state,
                                                               std::unique_ptr<io::Stream> below, bool dialled,
                                                               io::Deadline deadline) {
  const std::string peer = below->peer().text();
  auto link =
      std::make_unique<SecureLink>(std::move(below), *state->clock, state->has_authority, state->takes_strangers);
  STEPPE_CO_TRY_VOID(link->start(state->context.get()));
  Result<> done = co_await link->shake_hands(dialled, std::move(deadline));
  if (!done.ok()) co_return std::move(done).error().wrap("TLS with " + peer);
  co_return std::unique_ptr<Link>(std::move(link));
}

}  // namespace steppe::tls
