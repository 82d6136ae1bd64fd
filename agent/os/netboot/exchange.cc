#include "agent/os/netboot/exchange.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <format>
#include <memory>

#include "agent/lib/cipher/cipher.h"
#include "init/base/bytes.h"

namespace steppe::netboot {
namespace {

using OpenKey = std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)>;

const unsigned char* unsigned_bytes(const std::string& text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

OpenKey private_key_of(const Secret& secret) {
  const std::string& bytes = secret.reveal();
  return {EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, nullptr, unsigned_bytes(bytes), bytes.size()), EVP_PKEY_free};
}

// OpenSSL refuses the points of small order, with which the result would be known to all.
Result<Secret> agreed_key(const KeyPair& own, const std::string& other, const Secret& enrolment_key) {
  const OpenKey ours = private_key_of(own.secret);
  const OpenKey theirs(EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, nullptr, unsigned_bytes(other), other.size()),
                       EVP_PKEY_free);
  const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
      ours ? EVP_PKEY_CTX_new(ours.get(), nullptr) : nullptr, EVP_PKEY_CTX_free);
  std::string shared(kPublicKeyBytes, '\0');
  size_t size = shared.size();
  if (!context || !theirs || EVP_PKEY_derive_init(context.get()) != 1 ||
      EVP_PKEY_derive_set_peer(context.get(), theirs.get()) != 1 ||
      EVP_PKEY_derive(context.get(), reinterpret_cast<unsigned char*>(shared.data()), &size) != 1) {
    ERR_clear_error();  // this thread's TLS would take it for its own
    return Error(Code::kInvalid, "the public key is none of X25519");
  }
  return cipher::derive(Secret(std::move(shared)), Secret("steppe netboot documents " + enrolment_key.reveal()));
}

}  // namespace

Result<KeyPair> KeyPair::draw(Rng& rng) {
  KeyPair pair{.secret = cipher::random_key(rng), .public_key = std::string(kPublicKeyBytes, '\0')};
  const OpenKey key = private_key_of(pair.secret);
  auto* into = reinterpret_cast<unsigned char*>(pair.public_key.data());
  size_t size = kPublicKeyBytes;
  if (!key || EVP_PKEY_get_raw_public_key(key.get(), into, &size) != 1) {
    return Error(Code::kUnsupported, "OpenSSL has no X25519 here");
  }
  return pair;
}

Result<std::string> code_of(std::string_view public_key) {
  constexpr std::string_view kLetters = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";  // none that is read as another
  STEPPE_TRY(const Secret digest, cipher::derive(Secret("steppe netboot code"), Secret(std::string(public_key))));
  std::string code;
  for (size_t at = 0; at < 12; ++at) {
    if (at != 0 && at % 4 == 0) code += '-';
    code += kLetters[static_cast<uint8_t>(digest.reveal()[at]) % kLetters.size()];
  }
  return code;
}

Result<std::string> proof_of(const schema::NetbootAsk& ask, const Secret& enrolment_key) {
  std::string text = "steppe netboot proof";
  const auto add = [&](const std::string& field) { text += std::format(" {}:{}", field.size(), field); };
  for (const std::string& field : {ask.public_key(), ask.uuid(), ask.hardware()}) add(field);
  for (const std::string& mac : ask.macs()) add(mac);
  STEPPE_TRY(const Secret proof, cipher::derive(enrolment_key, Secret(std::move(text))));
  return hex(as_bytes(proof.reveal()));
}

Result<schema::NetbootAnswer> seal_documents(const schema::NetbootDocuments& documents, const std::string& public_key,
                                             const Secret& enrolment_key, Rng& rng) {
  STEPPE_TRY(const KeyPair own, KeyPair::draw(rng));
  STEPPE_TRY(const Secret key, agreed_key(own, public_key, enrolment_key));
  schema::NetbootAnswer answer;
  answer.set_status(std::string(kAdmitted));
  answer.set_public_key(own.public_key);
  STEPPE_TRY(*answer.mutable_sealed(),
             cipher::encrypt(key, rng, documents.SerializeAsString(), public_key + own.public_key));
  return answer;
}

Result<schema::NetbootDocuments> open_documents(const schema::NetbootAnswer& answer, const KeyPair& own,
                                                const Secret& enrolment_key) {
  STEPPE_TRY(const Secret key, agreed_key(own, answer.public_key(), enrolment_key));
  STEPPE_TRY(const Secret text, cipher::decrypt(key, answer.sealed(), own.public_key + answer.public_key()));
  schema::NetbootDocuments documents;
  if (!documents.ParseFromString(text.reveal())) return Error(Code::kCorrupt, "the documents do not decode");
  return documents;
}

}  // namespace steppe::netboot
