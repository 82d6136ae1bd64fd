#include "agent/server/keyring/rsa_tokens.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>

#include <map>
#include <memory>

#include "agent/acl/jwt.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"

namespace steppe::server {
namespace {

constexpr size_t kRsaBits = 2048;
constexpr std::string_view kRsaExponent = "AQAB";  // 65537, which OpenSSL takes unless it is told another
constexpr std::string_view kRsaIdEnd = "-rsa";
constexpr size_t kLongestRsaHeader = 256;

using RsaKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;
using RsaContext = std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)>;

unsigned char* octets_of(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }
const unsigned char* octets_of(const std::string& text) { return reinterpret_cast<const unsigned char*>(text.data()); }

Error rsa_failed(std::string what) {
  ERR_clear_error();  // TLS on this thread would take it for its own
  return {Code::kIo, std::move(what)};
}

// Signs by a copy of `prepared`, which several threads may read at once.
Result<std::string> rsa_signature(const EVP_MD_CTX& prepared, const std::string& text) {
  const RsaContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  std::string signature(kRsaBits / 8, '\0');
  size_t size = signature.size();
  if (context == nullptr || EVP_MD_CTX_copy_ex(context.get(), &prepared) != 1 ||
      EVP_DigestSign(context.get(), octets_of(signature), &size, octets_of(text), text.size()) != 1) {
    return rsa_failed("signing by the RSA half of the root key failed");
  }
  return signature;
}

std::string rsa_header(const RootKey& key) {
  schema::TokenHeader header;
  header.set_alg(std::string(kRsaAlgorithm));
  header.set_kid(key.id + std::string(kRsaIdEnd));
  header.set_typ("JWT");
  return url_base64(as_bytes(schema::write_json(header)));
}

// Empty where the token has none that reads.
schema::TokenHeader header_of_token(std::string_view token) {
  const Result<std::string> json = unbase64_url(token.substr(0, std::min(token.find('.'), kLongestRsaHeader)));
  schema::TokenHeader header;
  if (!json.ok() || !schema::read_json(*json, &header).ok()) header.Clear();
  return header;
}

// Parsing a key and preparing its modulus cost more than a verification, so each thread keeps the last few. Only the
// state says whether a key counts: this is asked for those that it has.
Result<acl::PublicKey> parsed_public_half(const RootKey& key) {
  constexpr size_t kMaxKept = 8;
  thread_local std::map<std::string, acl::PublicKey> kept;
  const std::string name = key.id + key.record.rsa_modulus();
  if (const auto known = kept.find(name); known != kept.end()) return known->second;

  schema::JsonWebKeySet set;
  *set.add_keys() = rsa_web_key(key);
  STEPPE_TRY(const std::vector<acl::PublicKey> keys, acl::keys_of_jwks(schema::write_json(set)));
  if (kept.size() == kMaxKept) kept.clear();
  return kept[name] = keys.front();
}

}  // namespace

Result<RsaPair> make_rsa_pair() {
  const RsaKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", kRsaBits), EVP_PKEY_free);
  BIGNUM* number = nullptr;
  if (key == nullptr || EVP_PKEY_get_bn_param(key.get(), OSSL_PKEY_PARAM_RSA_N, &number) != 1)
    return rsa_failed("no RSA key could be made");
  std::string modulus(static_cast<size_t>(BN_num_bytes(number)), '\0');
  BN_bn2bin(number, octets_of(modulus));
  BN_free(number);
  unsigned char* der = nullptr;
  const int size = i2d_PrivateKey(key.get(), &der);
  if (size <= 0) return rsa_failed("an RSA key could not be written");
  Secret private_key(std::string(der, der + size));
  OPENSSL_clear_free(der, static_cast<size_t>(size));
  return RsaPair{.modulus = std::move(modulus), .private_key = std::move(private_key)};
}

schema::JsonWebKey rsa_web_key(const RootKey& key) {
  schema::JsonWebKey shown;
  shown.set_use("sig");
  shown.set_kty("RSA");
  shown.set_kid(key.id + std::string(kRsaIdEnd));
  shown.set_alg(std::string(kRsaAlgorithm));
  shown.set_n(url_base64(as_bytes(key.record.rsa_modulus())));
  shown.set_e(std::string(kRsaExponent));
  return shown;
}

struct RsaSigner::Prepared {
  std::string key_id, modulus, header;
  RsaContext context;
};

Result<> RsaSigner::use_active_key(Keyring& keyring) {
  const std::optional<RootKey> key = keyring.active();
  if (!key || key->record.rsa_modulus().empty()) {
    return Error(
        Code::kUnavailable,
        "the active root key has no RSA half yet: try again. The leader makes it; in a cluster that was founded "
        "with EdDSA, only if its configuration has server.identity_algorithm = \"RS256\" too");
  }
  if (key_ != nullptr && key->id == key_->key_id && key->record.rsa_modulus() == key_->modulus) return {};

  STEPPE_TRY(const Secret private_key, keyring.rsa_half(*key));
  const unsigned char* der = octets_of(private_key.reveal());
  const RsaKey parsed(d2i_PrivateKey(EVP_PKEY_RSA, nullptr, &der, std::ssize(private_key.reveal())), EVP_PKEY_free);
  RsaContext context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  if (parsed == nullptr || context == nullptr ||
      EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, parsed.get()) != 1) {
    return rsa_failed("the RSA half of the root key cannot be read");
  }
  EVP_MD_CTX_set_flags(context.get(), EVP_MD_CTX_FLAG_FINALISE);  // Each copy signs once, and need not be copied again.

  key_ = std::make_shared<const Prepared>(key->id, key->record.rsa_modulus(), rsa_header(*key), std::move(context));
  return {};
}

Result<std::string> RsaSigner::sign(const google::protobuf::Message& claims) const {
  if (key_ == nullptr) return Error(Code::kUnavailable, "no RSA key was chosen");

  const std::string token = key_->header + "." + url_base64(as_bytes(schema::write_json(claims)));
  STEPPE_TRY(const std::string signature, rsa_signature(*key_->context, token));
  return token + "." + url_base64(as_bytes(signature));
}

bool is_rsa_token(std::string_view token) { return header_of_token(token).alg() == kRsaAlgorithm; }

Result<> verify_rsa_token(const state::Snapshot& snapshot, std::string_view token, google::protobuf::Message& claims) {
  const auto foreign = [] { return Error(Code::kDenied, "it is no token that this cluster signed"); };
  RootKey key{.id = header_of_token(token).kid(), .record = {}};
  if (!key.id.ends_with(kRsaIdEnd)) return foreign();
  key.id.resize(key.id.size() - kRsaIdEnd.size());
  if (!tables::kRootKeys.read(snapshot, key.id, key.record) || key.record.rsa_modulus().empty()) return foreign();

  STEPPE_TRY(const acl::PublicKey public_half, parsed_public_half(key));
  const std::string algorithm(kRsaAlgorithm);
  const Result<std::string> payload = acl::signed_payload(token, {&public_half, 1}, {&algorithm, 1});
  if (!payload.ok() || !schema::read_json(*payload, &claims).ok()) return foreign();
  return {};
}

}  // namespace steppe::server
