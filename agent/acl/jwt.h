#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/value.pb.h"
#include "init/base/result.h"

struct evp_pkey_st;

// JSON Web Tokens that others signed (RFC 7515, 7519), by public keys alone: RS, PS and ES with 256, 384 and 512, and EdDSA.
namespace steppe::acl {

struct PublicKey {
  std::string id;  // empty: it is tried for every token
  std::shared_ptr<evp_pkey_st> key;
};

// A public key or a certificate.
Result<PublicKey> key_of_pem(std::string_view pem);
// A JWK Set (RFC 7517). Keys of other kinds and uses are left out.
Result<std::vector<PublicKey>> keys_of_jwks(std::string_view json);

bool is_signing_algorithm(std::string_view name);

// The claims, an object, of a token that one of `keys` signed by one of `algorithms`; else kDenied. No claim is looked at.
Result<schema::Value> signed_claims(std::string_view token, std::span<const PublicKey> keys,
                                    std::span<const std::string> algorithms);
// The same before it is parsed, for a caller that has a type for the claims.
Result<std::string> signed_payload(std::string_view token, std::span<const PublicKey> keys,
                                   std::span<const std::string> algorithms);

// A member of a JSON object; a null value where there is none.
const schema::Value& member(const schema::Value& object, std::string_view name);

}  // namespace steppe::acl
