#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "agent/server/keyring/keyring.h"

namespace steppe::schema {
class JsonWebKey;
}

// Workload identities by RS256 (RFC 7518 3.3), for verifiers that take no EdDSA. A root key signs them by an RSA half, which
// has a key id of its own: some verifiers look at the first key of an id alone.
namespace steppe::server {

inline constexpr std::string_view kRsaAlgorithm = "RS256";

struct RsaPair {
  std::string modulus;
  Secret private_key;
};
// Takes up to seconds: not on a loop's thread.
Result<RsaPair> make_rsa_pair();

// Of a key that has an RSA half.
schema::JsonWebKey rsa_web_key(const RootKey& key);

// Keeps the RSA half of a root key parsed, so that it is not prepared for each token. Copies share the
// key.
class RsaSigner {
 public:
  // Takes the active key; kUnavailable while that has no RSA half.
  Result<> use_active_key(Keyring& keyring);
  // Runs on any thread. The same claims give the same text.
  Result<std::string> sign(const google::protobuf::Message& claims) const;

 private:
  struct Prepared;
  std::shared_ptr<const Prepared> key_;
};

// By its header alone.
bool is_rsa_token(std::string_view token);
// Any thread. kDenied: no root key of the state signed it. Dates are the caller's to judge.
Result<> verify_rsa_token(const state::Snapshot& snapshot, std::string_view token, google::protobuf::Message& claims);

}  // namespace steppe::server
