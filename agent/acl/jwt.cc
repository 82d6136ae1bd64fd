#include "agent/acl/jwt.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::acl {
namespace {

constexpr size_t kLongestJwt = size_t{32} << 10;
constexpr int kLeastRsaBits = 2048;  // RFC 7518 3.3

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

struct Algorithm {
  std::string_view name;
  const char* key_type;
  const char* digest;
  int curve_bits = 0;
};
constexpr Algorithm kAlgorithms[] = {{"RS256", "RSA", "SHA256"},     {"RS384", "RSA", "SHA384"},
                                     {"RS512", "RSA", "SHA512"},     {"PS256", "RSA", "SHA256"},
                                     {"PS384", "RSA", "SHA384"},     {"PS512", "RSA", "SHA512"},
                                     {"ES256", "EC", "SHA256", 256}, {"ES384", "EC", "SHA384", 384},
                                     {"ES512", "EC", "SHA512", 521}, {"EdDSA", "ED25519", nullptr}};

const unsigned char* octets(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }
BIGNUM* big_number(std::string_view bytes) { return BN_bin2bn(octets(bytes), static_cast<int>(bytes.size()), nullptr); }

// A JWS has the two numbers side by side, OpenSSL takes them in DER. Empty: it is no signature of that curve.
std::string ecdsa_as_der(std::string_view signature, int curve_bits) {
  const auto half = static_cast<size_t>(curve_bits + 7) / 8;
  const Owned<ECDSA_SIG> pair(ECDSA_SIG_new(), ECDSA_SIG_free);
  if (pair == nullptr || signature.size() != 2 * half) return {};
  if (ECDSA_SIG_set0(pair.get(), big_number(signature.substr(0, half)), big_number(signature.substr(half))) != 1)
    return {};
  std::string der(static_cast<size_t>(std::max(0, i2d_ECDSA_SIG(pair.get(), nullptr))), '\0');
  auto* into = reinterpret_cast<unsigned char*>(der.data());
  if (!der.empty()) i2d_ECDSA_SIG(pair.get(), &into);
  return der;
}

bool has_signed(EVP_PKEY* key, const Algorithm& algorithm, std::string_view text, std::string signature) {
  if (EVP_PKEY_is_a(key, algorithm.key_type) != 1) return false;
  if (EVP_PKEY_is_a(key, "RSA") == 1 && EVP_PKEY_get_bits(key) < kLeastRsaBits) return false;
  if (algorithm.curve_bits != 0) {
    if (EVP_PKEY_get_bits(key) != algorithm.curve_bits) return false;
    signature = ecdsa_as_der(signature, algorithm.curve_bits);
  }
  const Owned<EVP_MD_CTX> digest(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* options = nullptr;
  bool good = digest != nullptr &&
              EVP_DigestVerifyInit_ex(digest.get(), &options, algorithm.digest, nullptr, nullptr, key, nullptr) == 1;
  if (good && algorithm.name.starts_with("PS"))
    good = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1;
  good = good && EVP_DigestVerify(digest.get(), octets(signature), signature.size(), octets(text), text.size()) == 1;
  ERR_clear_error();
  return good;
}

// Null for a key of another kind, and for one that is not whole.
EVP_PKEY* key_of_jwk(const schema::Value& jwk) {
  const auto bytes = [&](const char* name) { return unbase64_url(member(jwk, name).text()).value_or(""); };
  const std::string& type = member(jwk, "kty").text();
  const std::string& curve = member(jwk, "crv").text();
  if (type == "OKP" && curve == "Ed25519") {
    const std::string x = bytes("x");
    return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, octets(x), x.size());
  }
  const Owned<OSSL_PARAM_BLD> builder(OSSL_PARAM_BLD_new(), OSSL_PARAM_BLD_free);
  const Owned<BIGNUM> modulus(big_number(bytes("n")), BN_free), exponent(big_number(bytes("e")), BN_free);
  const std::string point = "\x04" + bytes("x") + bytes("y");  // uncompressed: SEC 1, 2.3.3
  if (builder == nullptr || (type != "RSA" && type != "EC")) return nullptr;
  if (type == "RSA") {
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get());
  } else {
    OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0);
    OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size());
  }
  const Owned<OSSL_PARAM> parameters(OSSL_PARAM_BLD_to_param(builder.get()), OSSL_PARAM_free);
  const Owned<EVP_PKEY_CTX> maker(EVP_PKEY_CTX_new_from_name(nullptr, type.c_str(), nullptr), EVP_PKEY_CTX_free);
  EVP_PKEY* key = nullptr;
  if (parameters == nullptr || maker == nullptr || EVP_PKEY_fromdata_init(maker.get()) != 1) return nullptr;
  return EVP_PKEY_fromdata(maker.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) == 1 ? key : nullptr;
}

Result<std::string> json_of_part(std::string_view part) {
  Result<std::string> json = unbase64_url(part);
  if (!json.ok()) return Error(Code::kDenied, "it is no JWT");
  return json;
}

Result<schema::Value> object_of_json(std::string_view json) {
  schema::Value value;
  if (!schema::read_json(json, &value).ok() || !value.has_object()) return Error(Code::kDenied, "it is no JWT");
  return value;
}

}  // namespace

const schema::Value& member(const schema::Value& object, std::string_view name) {
  const auto& fields = object.object().fields();
  const auto at = fields.find(name);
  return at == fields.end() ? schema::Value::default_instance() : at->second;
}

Result<PublicKey> key_of_pem(std::string_view pem) {
  const auto open = [&] { return Owned<BIO>(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free_all); };
  pem_password_cb* no_password = [](char*, int, int, void*) { return -1; };  // OpenSSL would ask the terminal
  EVP_PKEY* key = PEM_read_bio_PUBKEY(open().get(), nullptr, no_password, nullptr);
  if (key == nullptr) {
    const Owned<X509> certificate(PEM_read_bio_X509(open().get(), nullptr, no_password, nullptr), X509_free);
    if (certificate != nullptr) key = X509_get_pubkey(certificate.get());
  }
  ERR_clear_error();
  if (key == nullptr) return Error(Code::kInvalid, "expected a public key or a certificate in PEM");
  return PublicKey{.id = {}, .key = {key, EVP_PKEY_free}};
}

Result<std::vector<PublicKey>> keys_of_jwks(std::string_view json) {
  schema::Value set;
  STEPPE_TRY_VOID(schema::read_json(json, &set));
  std::vector<PublicKey> keys;
  for (const schema::Value& jwk : member(set, "keys").list().items()) {
    if (const schema::Value& use = member(jwk, "use"); use.has_text() && use.text() != "sig") continue;
    if (EVP_PKEY* key = key_of_jwk(jwk)) keys.push_back({.id = member(jwk, "kid").text(), .key = {key, EVP_PKEY_free}});
  }
  ERR_clear_error();
  if (keys.empty()) return Error(Code::kInvalid, "the key set has no key for signatures");
  return keys;
}

bool is_signing_algorithm(std::string_view name) { return std::ranges::contains(kAlgorithms, name, &Algorithm::name); }

Result<schema::Value> signed_claims(std::string_view token, std::span<const PublicKey> keys,
                                    std::span<const std::string> algorithms) {
  STEPPE_TRY(const std::string payload, signed_payload(token, keys, algorithms));
  return object_of_json(payload);
}

Result<std::string> signed_payload(std::string_view token, std::span<const PublicKey> keys,
                                   std::span<const std::string> algorithms) {
  const std::vector<std::string_view> parts = split(token, '.');
  if (token.size() > kLongestJwt || parts.size() != 3) return Error(Code::kDenied, "it is no JWT");
  STEPPE_TRY(const std::string header_json, json_of_part(parts[0]));
  STEPPE_TRY(const schema::Value header, object_of_json(header_json));
  const std::string& name = member(header, "alg").text();
  const auto* algorithm = std::ranges::find(kAlgorithms, name, &Algorithm::name);
  if (algorithm == std::end(kAlgorithms) || !std::ranges::contains(algorithms, name))
    return Error(Code::kDenied, "its algorithm is not among the method's SigningAlgs");
  if (header.object().fields().contains("crit")) return Error(Code::kDenied, "it has critical extensions");
  const std::string& key_id = member(header, "kid").text();
  const std::string signature = unbase64_url(parts[2]).value_or("");
  for (const PublicKey& key : keys) {
    if (!key.id.empty() && !key_id.empty() && key.id != key_id) continue;
    if (has_signed(key.key.get(), *algorithm, token.substr(0, token.rfind('.')), signature))
      return json_of_part(parts[1]);
  }
  return Error(Code::kDenied, "none of the method's keys signed it");
}

}  // namespace steppe::acl
