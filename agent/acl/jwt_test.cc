#include "agent/acl/jwt.h"

#include <gtest/gtest.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <format>

#include "init/base/bytes.h"

namespace steppe::acl {
namespace {

using KeyPair = std::shared_ptr<EVP_PKEY>;

std::string encoded(std::string_view text) { return url_base64(as_bytes(text)); }

std::string padded(const BIGNUM* number, int size) {
  std::string out(static_cast<size_t>(size), '\0');
  BN_bn2binpad(number, reinterpret_cast<unsigned char*>(out.data()), size);
  return out;
}

std::string number_of(const KeyPair& key, const char* name, int size) {
  BIGNUM* number = nullptr;
  EVP_PKEY_get_bn_param(key.get(), name, &number);
  const std::string out = padded(number, size);
  BN_free(number);
  return encoded(out);
}

std::string signed_by(const KeyPair& key, const std::string& algorithm) {
  const std::string text = encoded(std::format(R"({{"alg": "{}"}})", algorithm)) + "." + encoded(R"({"sub": "ann"})");
  const std::shared_ptr<EVP_MD_CTX> digest(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  EVP_DigestSignInit(digest.get(), &options, algorithm == "EdDSA" ? nullptr : EVP_sha256(), nullptr, key.get());
  if (algorithm == "PS256") EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING);
  std::string signature(512, '\0');
  size_t size = signature.size();
  auto* bytes = reinterpret_cast<unsigned char*>(signature.data());
  EVP_DigestSign(digest.get(), bytes, &size, reinterpret_cast<const unsigned char*>(text.data()), text.size());
  signature.resize(size);
  if (algorithm == "ES256") {
    const unsigned char* der = bytes;
    const std::shared_ptr<ECDSA_SIG> pair(d2i_ECDSA_SIG(nullptr, &der, static_cast<long>(size)), ECDSA_SIG_free);
    signature = padded(ECDSA_SIG_get0_r(pair.get()), 32) + padded(ECDSA_SIG_get0_s(pair.get()), 32);
  }
  return text + "." + encoded(signature);
}

TEST(Jwt, OnlyTheKeysOfTheSetByTheListedAlgorithms) {
  const KeyPair rsa(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", size_t{2048}), EVP_PKEY_free);
  const KeyPair curve(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
  const KeyPair edwards(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free);
  const KeyPair stranger(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"), EVP_PKEY_free);
  std::string point(32, '\0');
  size_t size = point.size();
  EVP_PKEY_get_raw_public_key(edwards.get(), reinterpret_cast<unsigned char*>(point.data()), &size);
  const std::string set = std::format(
      R"({{"keys": [{{"kty": "RSA", "n": "{}", "e": "AQAB"}}, {{"kty": "EC", "crv": "P-256", "x": "{}", "y": "{}"}},
          {{"kty": "OKP", "crv": "Ed25519", "x": "{}"}}, {{"kty": "oct", "k": "AQAB"}}, {{"kty": "EC"}}]}})",
      number_of(rsa, OSSL_PKEY_PARAM_RSA_N, 256), number_of(curve, OSSL_PKEY_PARAM_EC_PUB_X, 32),
      number_of(curve, OSSL_PKEY_PARAM_EC_PUB_Y, 32), encoded(point));
  const std::vector<PublicKey> keys = keys_of_jwks(set).value();
  EXPECT_EQ(keys.size(), 3U);
  const std::vector<std::string> all{"RS256", "PS256", "ES256", "EdDSA", "none", "HS256"}, another{"RS512"};
  for (const auto& [key, algorithm] : {std::pair{rsa, "RS256"}, {rsa, "PS256"}, {curve, "ES256"}, {edwards, "EdDSA"}}) {
    const std::string token = signed_by(key, algorithm);
    EXPECT_EQ(member(signed_claims(token, keys, all).value_or(schema::Value()), "sub").text(), "ann") << algorithm;
    EXPECT_FALSE(signed_claims(token, keys, another).ok()) << algorithm;
    const std::string head = token.substr(0, token.find('.') + 1), tail = token.substr(token.rfind('.'));
    EXPECT_FALSE(signed_claims(std::format("{}{}{}", head, encoded(R"({"sub": "root"})"), tail), keys, all).ok())
        << algorithm;
    EXPECT_FALSE(signed_claims(token.substr(0, token.rfind('.') + 1), keys, all).ok()) << algorithm;
  }
  EXPECT_FALSE(signed_claims(signed_by(stranger, "EdDSA"), keys, all).ok());
  for (const char* algorithm : {"none", "HS256"})
    EXPECT_FALSE(signed_claims(signed_by(rsa, algorithm), keys, all).ok());
}

}  // namespace
}  // namespace steppe::acl
