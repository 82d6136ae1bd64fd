#pragma once

#include <string>
#include <string_view>

#include "agent/server/keyring/keyring.h"

// Tokens that the cluster signs: JSON Web Tokens (RFC 7519) by Ed25519 (RFC 8037), with the cluster's root keys.
namespace steppe::server {

// `claims` is a message whose JSON is the token's payload.
Result<std::string> sign_token(Keyring& keyring, const google::protobuf::Message& claims);
// Reads them back. kDenied: not a token of this cluster, or changed since. Dates are the caller's to judge.
Result<> verify_token(Keyring& keyring, std::string_view token, google::protobuf::Message& claims);
// The same by the public keys of a state. Any thread.
Result<> verify_token(const state::Snapshot& snapshot, std::string_view token, google::protobuf::Message& claims);
Result<std::string> public_key_of(const Secret& seed);

// The signature of a token of which only the part before it is at hand. Errors as above.
Result<Secret> signature_of(Keyring& keyring, std::string_view signed_part, google::protobuf::Message& claims);

}  // namespace steppe::server
