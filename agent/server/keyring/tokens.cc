#include "agent/server/keyring/tokens.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <memory>

#include "agent/schema/codec.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"

namespace steppe::server {
namespace {

constexpr std::string_view kAlgorithm = "EdDSA";
constexpr size_t kLongestToken = size_t{16} << 10;
constexpr size_t kSignatureBytes = 64;

struct FreeKey {
  void operator()(EVP_PKEY* it) const { EVP_PKEY_free(it); }
};
struct FreeDigest {
  void operator()(EVP_MD_CTX* it) const { EVP_MD_CTX_free(it); }
};
using Key = std::unique_ptr<EVP_PKEY, FreeKey>;
using Digest = std::unique_ptr<EVP_MD_CTX, FreeDigest>;

const unsigned char* raw(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }

Result<Key> key_of(const Secret& seed) {
  Key key(EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, nullptr, raw(seed.reveal()), seed.reveal().size()));
  if (key == nullptr) return Error(Code::kIo, "no Ed25519 key");
  return key;
}

// What Ed25519 gives for a text is always the same (RFC 8032).
Result<std::string> sign(const Secret& seed, std::string_view text) {
  STEPPE_TRY(const Key key, key_of(seed));
  const Digest digest(EVP_MD_CTX_new());
  std::string signature(kSignatureBytes, '\0');
  size_t size = signature.size();
  const bool good = digest != nullptr && EVP_DigestSignInit(digest.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
                    EVP_DigestSign(digest.get(), reinterpret_cast<unsigned char*>(signature.data()), &size, raw(text),
                                   text.size()) == 1;
  if (!good) return Error(Code::kIo, "signing failed");
  return signature;
}

Error no_token() { return {Code::kDenied, "it is no token that this cluster signed"}; }

// The id of the key that the part before the signature names.
Result<std::string> signer_of(std::string_view signed_part, std::string& body) {
  const size_t dot = signed_part.find('.');
  if (signed_part.size() > kLongestToken || dot == std::string_view::npos) return no_token();
  const Result<std::string> head = unbase64_url(signed_part.substr(0, dot));
  const Result<std::string> rest = unbase64_url(signed_part.substr(dot + 1));
  schema::TokenHeader header;
  if (!head.ok() || !rest.ok() || !schema::read_json(*head, &header).ok()) return no_token();
  if (header.alg() != kAlgorithm || header.kid().empty()) return no_token();
  body = *rest;
  return header.kid();
}

Result<Secret> seed_of(Keyring& keyring, std::string_view signed_part, std::string& body) {
  STEPPE_TRY(const std::string key_id, signer_of(signed_part, body));
  Result<Keyring::Signing> signing = keyring.signing_key(key_id);
  if (!signing.ok()) return signing.error().code() == Code::kNotFound ? no_token() : signing.error();
  return std::move(signing->seed);
}

}  // namespace

Result<std::string> sign_token(Keyring& keyring, const google::protobuf::Message& claims) {
  STEPPE_TRY(const Keyring::Signing signing, keyring.signing_key());
  schema::TokenHeader header;
  header.set_alg(std::string(kAlgorithm));
  header.set_kid(signing.key_id);
  header.set_typ("JWT");
  const std::string token =
      url_base64(as_bytes(schema::write_json(header))) + "." + url_base64(as_bytes(schema::write_json(claims)));
  STEPPE_TRY(const std::string signature, sign(signing.seed, token));
  return token + "." + url_base64(as_bytes(signature));
}

Result<Secret> signature_of(Keyring& keyring, std::string_view signed_part, google::protobuf::Message& claims) {
  std::string body;
  STEPPE_TRY(const Secret seed, seed_of(keyring, signed_part, body));
  if (!schema::read_json(body, &claims).ok()) return no_token();
  STEPPE_TRY(std::string signature, sign(seed, signed_part));
  return Secret(std::move(signature));
}

Result<> verify_token(Keyring& keyring, std::string_view token, google::protobuf::Message& claims) {
  const size_t last = token.rfind('.');
  if (last == std::string_view::npos) return no_token();
  const Result<std::string> shown = unbase64_url(token.substr(last + 1));
  STEPPE_TRY(const Secret signature, signature_of(keyring, token.substr(0, last), claims));
  if (!shown.ok() || !equal_in_constant_time(*shown, signature.reveal())) return no_token();
  return {};
}

Result<> verify_token(const state::Snapshot& snapshot, std::string_view token, google::protobuf::Message& claims) {
  const size_t last = token.rfind('.');
  if (last == std::string_view::npos) return no_token();
  const std::string_view signed_part = token.substr(0, last);
  std::string body;
  STEPPE_TRY(const std::string key_id, signer_of(signed_part, body));
  const Result<std::string> shown = unbase64_url(token.substr(last + 1));
  schema::RootKeyRecord record;
  if (!shown.ok() || !tables::kRootKeys.read(snapshot, key_id, record) || record.public_key().empty())
    return no_token();
  const Key key(
      EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, raw(record.public_key()), record.public_key().size()));
  const Digest digest(EVP_MD_CTX_new());
  const bool good =
      key != nullptr && digest != nullptr &&
      EVP_DigestVerifyInit(digest.get(), nullptr, nullptr, nullptr, key.get()) == 1 &&
      EVP_DigestVerify(digest.get(), raw(*shown), shown->size(), raw(signed_part), signed_part.size()) == 1;
  if (!good) ERR_clear_error();  // TLS on this thread would take it for its own
  if (!good || !schema::read_json(body, &claims).ok()) return no_token();
  return {};
}

Result<std::string> public_key_of(const Secret& seed) {
  STEPPE_TRY(const Key key, key_of(seed));
  std::string out(kSignatureBytes, '\0');
  size_t size = out.size();
  if (EVP_PKEY_get_raw_public_key(key.get(), reinterpret_cast<unsigned char*>(out.data()), &size) != 1)
    return Error(Code::kIo, "no Ed25519 key");
  out.resize(size);
  return out;
}

}  // namespace steppe::server
