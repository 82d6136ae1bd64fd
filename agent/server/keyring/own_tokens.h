#pragma once

#include <string>
#include <string_view>

#include "agent/server/keyring/keyring.h"

// Tokens that only the cluster itself verifies: JSON Web Tokens by HS256 (RFC 7518, 3.2). The key is derived from a root
// key and never leaves the servers. Signing and verifying each cost about a hundredth of an RSA signature.
namespace steppe::server {

// The same claims give the same text.
Result<std::string> sign_own_token(Keyring& keyring, const google::protobuf::Message& claims);
// By its header alone.
bool is_own_token(std::string_view token);
// kDenied: no root key of the cluster signed it. Dates are the caller's to judge.
Result<> verify_own_token(Keyring& keyring, std::string_view token, google::protobuf::Message& claims);

}  // namespace steppe::server
