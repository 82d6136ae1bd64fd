#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "init/base/clock.h"
#include "init/base/secret.h"
#include "init/io/stream.h"

// TLS between services (Connect). A certificate names its service by a SPIFFE URI in the form that programs written for
// Consul check: spiffe://TRUST-DOMAIN/ns/default/dc/DATACENTER/svc/SERVICE. All keys and certificates are PEM.
namespace steppe::tls {

struct KeyPair {
  Secret private_key;
  std::string public_key;
};
Result<KeyPair> make_key_pair();

struct MeshAuthority {
  std::string trust_domain;
  std::string certificate;  // good for ever
  Secret key;
};
Result<MeshAuthority> make_mesh_authority(const std::string& trust_domain);

// A new root for the same trust domain. The cross certificate makes it valid for those who trust only the current one.
struct Successor {
  MeshAuthority authority;
  std::string cross_certificate;
};
Result<Successor> make_successor(const MeshAuthority& current);

std::string service_uri(std::string_view trust_domain, std::string_view datacenter, std::string_view service);
// Empty when the URI names no service.
std::string service_in_uri(std::string_view uri);

struct Validity {
  WallTime from, until;
};
// kInvalid for what is no public key.
Result<std::string> sign_service(const MeshAuthority& authority, std::string_view public_key, const std::string& uri,
                                 Validity validity);

// An established connection. Reading and writing may overlap. A read gives 0 only after the peer's finish().
class MeshLink : public io::Stream {
 public:
  virtual const std::string& peer_service() const = 0;
  // Tells the peer that nothing more is written. Reading goes on.
  virtual io::Task<Result<>> finish(io::Deadline deadline) = 0;
};

// One service's key and certificate, and the authority that its peers must have theirs from. Cheap to copy.
class MeshCredentials {
 public:
  static Result<MeshCredentials> from_pem(std::string_view certificate, std::string_view key,
                                          std::string_view authority);

  // Whether the service that a trusted certificate names is taken. Its error ends the handshake.
  using Admit = std::function<Result<>(const std::string& service)>;
  enum class Side : uint8_t { kCaller, kCalled };
  // kDenied says what is wrong with the peer's certificate. kInvalid: it speaks no TLS. kCancelled: it left before it said
  // anything, as a TCP check does. In TLS 1.3 a caller learns that it was refused only from its first read.
  io::Task<Result<std::unique_ptr<MeshLink>>> shake_hands(std::unique_ptr<io::Stream> below, Side side, Admit admit,
                                                          io::Deadline deadline) const;

 private:
  std::shared_ptr<void> context_;  // an SSL_CTX
};

}  // namespace steppe::tls
