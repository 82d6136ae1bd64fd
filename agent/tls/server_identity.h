#pragma once

#include <memory>
#include <string>

#include "agent/tls/tls_stream.h"
#include "init/base/result.h"
#include "init/io/stream.h"

namespace steppe::tls {

// What a server proves who it is with. Its key never leaves it. Loop thread only.
class ServerIdentity {
 public:
  // A key of P-256 and a certificate of its own over `name`, made now. It is good for ever: whoever checks it compares the key, and
  // the clock of a machine that has just been made may be anything.
  static Result<ServerIdentity> self_signed(const std::string& name);

  // As its owner configured it, in PEM. With `client_authority` only clients are served that show a certificate of it.
  static Result<ServerIdentity> from_pem(std::string_view certificate, std::string_view key, std::string_view client_authority);

  // `min_version` is "tls13", or an older one for TLS 1.2. `cipher_suites` holds IANA's names for TLS 1.2, separated by commas;
  // empty: OpenSSL's default. kInvalid names a suite that is unknown.
  Result<> restrict_to(std::string_view min_version, std::string_view cipher_suites);

  // What a client pins: "sha256//" and base64 of the digest of the public key (RFC 7469), as `curl --pinnedpubkey` takes it.
  const std::string& pin() const { return pin_; }

  // Speaks TLS 1.2 or newer on what `below` accepts (serve_tls). The listener keeps what it needs of the identity.
  // `to_plain_http`: what it says to whoever speaks HTTP without TLS there.
  std::unique_ptr<io::Listener> listen(std::unique_ptr<io::Listener> below, std::string to_plain_http = std::string(kSpeakHttps)) const;

  // What listens with this identity shows the other one to whoever comes from now on. On the listeners' thread.
  void become(const ServerIdentity& other) {
    *context_ = *other.context_;
    pin_ = other.pin_;
  }

 private:
  std::shared_ptr<std::shared_ptr<void>> context_;  // SSL_CTX; shared with the listeners
  std::string pin_;
};

}  // namespace steppe::tls
