#include <cstdint>
#include <cstdlib>

#include "agent/tls/certificate.h"
#include "agent/tls/mutual.h"
#include "init/io/scope.h"
#include "tests/sim/pipe.h"
#include "tests/sim/sim_loop.h"

namespace {

using namespace steppe;

std::string as_pem(const std::string& kind, ByteView der) {
  const std::string text = base64(der);
  std::string out = "-----BEGIN " + kind + "-----\n";
  for (size_t at = 0; at < text.size(); at += 64) out += text.substr(at, 64) + "\n";
  return out + "-----END " + kind + "-----\n";
}

io::Task<void> shake(io::Task<Result<std::unique_ptr<tls::Link>>> handshake, std::unique_ptr<tls::Link>& link) {
  auto made = co_await std::move(handshake);
  if (made.ok()) link = *std::move(made);
}

// A stranger shows the certificate, put over a key that it holds. It may be let in, but never trusted.
void show(X509* certificate, const tls::Authority& authority) {
  static const tls::Credentials own = *tls::Credentials::generate("server");
  static const tls::Credentials server =
      *tls::Credentials::from_pem(own.certificate_pem(), own.key_pem(), authority.certificate_pem());
  static const tls::Key key = *tls::make_key();
  if (X509_set_pubkey(certificate, key.get()) != 1 || X509_sign(certificate, key.get(), EVP_sha256()) <= 0) return;
  const auto stranger =
      tls::Credentials::from_pem(tls::write_pem(certificate).value_or(""), *tls::write_private_pem(key.get()), "");
  if (!stranger.ok()) return;
  SeededRng rng(1);
  sim::SimLoop loop(rng);
  sim::Pipe pipe(loop, nullptr);
  std::unique_ptr<tls::Link> near, far;
  io::Scope scope(loop);
  const io::Deadline soon = io::Deadline::in(loop, std::chrono::seconds(5));
  scope.spawn(shake(stranger->connect(std::move(pipe.near), soon), near));
  scope.spawn(shake(server.taking_strangers().accept(std::move(pipe.far), soon), far));
  while (loop.turn()) {
  }
  if (far != nullptr && (far->peer_certificate().trusted || far->peer_certificate().fault.empty())) std::abort();
}

}  // namespace

// The bytes as a file in PEM, and as the DER of a certificate and of a key that somebody wants signed.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  static const tls::Authority authority = *tls::Authority::create("cluster");
  const ByteView bytes(reinterpret_cast<const std::byte*>(data), size);
  (void)tls::Credentials::from_pem(as_text(bytes), as_text(bytes), as_text(bytes));
  (void)authority.sign(as_pem("PUBLIC KEY", bytes), {"client.global.nomad"}, {}, std::chrono::hours(1));
  const auto read = tls::read_certificates(as_pem("CERTIFICATE", bytes), "input");
  if (!read.ok()) return 0;
  X509* certificate = read->front().get();
  (void)tls::names_of(certificate);
  (void)tls::pin_of(certificate);
  (void)tls::date_text(X509_get0_notAfter(certificate));
  show(certificate, authority);
  return 0;
}
