#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/io/epoll_loop.h"
#include "init/io/stream.h"

// TLS between agents of a cluster: 1.3 only (RFC 8446), both ends show a certificate, ALPN "steppe/1", no session is gone
// on with later. Who may do what is decided above, by the names of a trusted certificate, or for a peer that nobody vouches
// for yet by a proof that is bound to the connection (Link::export_key).
namespace steppe::tls {

struct PeerCertificate {
  std::vector<std::string> names;  // the DNS names of its subjectAltName; without any, its common name
  std::string key_pin;  // "sha256//…", as ServerIdentity::pin()
  bool trusted = false;  // it chains to our authority and is within its dates
  std::string fault;  // why it is not trusted; empty when it is
  std::string root_pin;  // of the authority by which it is trusted
};

// An established connection. Reading and writing may overlap. Its end is the peer's word only where the protocol inside
// has an end of its own: a cut connection and a closed one are the same error here (kIo).
class Link : public io::Stream {
 public:
  virtual const PeerCertificate& peer_certificate() const = 0;
  // A secret that both ends of this connection know and nobody else (RFC 8446 7.5); another one for each label.
  virtual Result<std::string> export_key(std::string_view label, size_t bytes) const = 0;
};

// A key, the certificate over it, and the authority that the certificates of peers must chain to. Immutable, cheap to
// copy, for any thread.
class Credentials {
 public:
  // A key of P-256 and a certificate of its own over `name`, made now and good for ever; there is no authority.
  static Result<Credentials> generate(const std::string& name);
  // PEM. `certificate` may be followed by those between it and the authority; `authority` may hold several, each of which is
  // trusted, and may be empty: then any certificate of a peer is taken, and none is trusted. `clock`, by which dates are
  // judged, outlives all copies.
  static Result<Credentials> from_pem(std::string_view certificate, std::string_view key, std::string_view authority,
                                      const Clock& clock = io::system_clock());

  // The same, but a peer whose certificate does not hold is taken, untrusted, with the fault named: for a server on which
  // those who want to join call, too.
  Credentials taking_strangers() const;

  std::string certificate_pem() const;
  std::string key_pem() const;
  // What an Authority signs: the key stays here.
  std::string public_key_pem() const;
  const std::string& key_pin() const;
  // Whether PeerCertificate::root_pin is that of one of our authorities.
  bool trusts(const std::string& root_pin) const;

  // The handshake as the end that dialled, and as the one that was called. Both return only once each end has taken the
  // other's certificate. kDenied when one has not, with what was wrong with it; kUnavailable when only its dates are wrong,
  // as a clock may be; kInvalid for a peer that speaks something else.
  io::Task<Result<std::unique_ptr<Link>>> connect(std::unique_ptr<io::Stream> below, io::Deadline deadline) const;
  io::Task<Result<std::unique_ptr<Link>>> accept(std::unique_ptr<io::Stream> below, io::Deadline deadline) const;

 private:
  struct State;
  explicit Credentials(std::shared_ptr<const State> state) : state_(std::move(state)) {}
  static io::Task<Result<std::unique_ptr<Link>>> establish(std::shared_ptr<const State> state,
                                                           std::unique_ptr<io::Stream> below, bool dialled,
                                                           io::Deadline deadline);
  std::shared_ptr<const State> state_;
};

// What signs the certificates of one cluster. Immutable, cheap to copy, for any thread.
class Authority {
 public:
  // A key of P-256 and a certificate of its own that is good for ever: a cluster outlives any date that one would choose.
  static Result<Authority> create(const std::string& name);
  static Result<Authority> from_pem(std::string_view certificate, std::string_view key);

  std::string certificate_pem() const;
  std::string key_pem() const;

  // A certificate (PEM) over the key of `public_key_pem` (Credentials::public_key_pem()) and these DNS names and IP addresses, for both ends
  // of a connection. It holds from an hour before `now`, as clocks differ, until `valid` after it. At least one name;
  // kInvalid for what is no name or no key.
  Result<std::string> sign(std::string_view public_key_pem, const std::vector<std::string>& names, WallTime now,
                           Duration valid) const;

 private:
  struct State;
  explicit Authority(std::shared_ptr<const State> state) : state_(std::move(state)) {}
  std::shared_ptr<const State> state_;
};

}  // namespace steppe::tls
