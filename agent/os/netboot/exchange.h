#pragma once

#include <string>
#include <string_view>

#include "agent/schema/netboot.pb.h"
#include "init/base/result.h"
#include "init/base/rng.h"
#include "init/base/secret.h"

// How a machine that has nothing gets its configuration over plain HTTP.
//
//   1. It draws a key pair (X25519, RFC 7748) for this start, shows a code of the public key on its console, and sends
//      that key with what it says of itself.
//   2. A server that lets it in draws a pair, too, and encrypts the documents by what the two pairs agree on. Who
//      listens, or sends the same question again, cannot read them.
//
// An operator who compares the code has approved this very key. A machine with the cluster's enrolment key adds an HMAC
// of its question, and the enrolment key goes into the encryption: it then takes no answer of another cluster. Without
// that key nothing proves the server to the machine.
namespace steppe::netboot {

inline constexpr std::string_view kAdmitted = "admitted", kWaiting = "waiting", kRefused = "refused";
inline constexpr size_t kPublicKeyBytes = 32;

struct KeyPair {
  Secret secret;
  std::string public_key;

  static Result<KeyPair> draw(Rng& rng);
};

// "7K2Q-XM9Z-RB4T": 60 bits of the key's digest.
Result<std::string> code_of(std::string_view public_key);

// Of all fields but `proof`.
Result<std::string> proof_of(const schema::NetbootAsk& ask, const Secret& enrolment_key);

// `enrolment_key` is empty for a machine without one. kInvalid for a public key that is none.
Result<schema::NetbootAnswer> seal_documents(const schema::NetbootDocuments& documents, const std::string& public_key,
                                             const Secret& enrolment_key, Rng& rng);
// kDenied when they were not sealed for this pair and this enrolment key.
Result<schema::NetbootDocuments> open_documents(const schema::NetbootAnswer& answer, const KeyPair& own,
                                                const Secret& enrolment_key);

}  // namespace steppe::netboot
