#include "agent/lib/cipher/cipher.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <limits>
#include <memory>
#include <span>

#include "init/base/assert.h"
#include "init/base/bytes.h"

namespace steppe::cipher {
namespace {

constexpr size_t kNonceBytes = 12;
constexpr size_t kTagBytes = 16;
constexpr size_t kLargestText = size_t{1} << 30;

struct FreeContext {
  void operator()(EVP_CIPHER_CTX* it) const { EVP_CIPHER_CTX_free(it); }
};
using Context = std::unique_ptr<EVP_CIPHER_CTX, FreeContext>;

// With EVP_aes_256_gcm(), OpenSSL would search its providers by name at each use.
const EVP_CIPHER* aes_gcm() {
  static const EVP_CIPHER* const kFetched = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
  return kFetched;
}

const unsigned char* bytes_of(std::string_view text) { return reinterpret_cast<const unsigned char*>(text.data()); }
unsigned char* room_in(std::string& text, size_t at) { return reinterpret_cast<unsigned char*>(text.data()) + at; }

}  // namespace

Result<std::string> encrypt(const Secret& key, Rng& rng, std::string_view text, std::string_view bound_to) {
  STEPPE_ASSERT(key.reveal().size() == kKeyBytes);
  if (text.size() > kLargestText) return Error(Code::kInvalid, "too long to be encrypted in one");
  std::string out(kNonceBytes + text.size() + kTagBytes, '\0');
  rng.fill(std::as_writable_bytes(std::span(out.data(), kNonceBytes)));
  const Context context(EVP_CIPHER_CTX_new());
  int done = 0;
  int last = 0;
  const bool good =
      context != nullptr &&
      EVP_EncryptInit_ex(context.get(), aes_gcm(), nullptr, bytes_of(key.reveal()), bytes_of(out)) == 1 &&
      EVP_EncryptUpdate(context.get(), nullptr, &done, bytes_of(bound_to), static_cast<int>(bound_to.size())) == 1 &&
      EVP_EncryptUpdate(context.get(), room_in(out, kNonceBytes), &done, bytes_of(text),
                        static_cast<int>(text.size())) == 1 &&
      EVP_EncryptFinal_ex(context.get(), room_in(out, kNonceBytes + text.size()), &last) == 1 &&
      EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, room_in(out, kNonceBytes + text.size())) == 1;
  if (!good) return Error(Code::kIo, "AES-GCM failed");
  return out;
}

Result<Secret> decrypt(const Secret& key, std::string_view encrypted, std::string_view bound_to) {
  STEPPE_ASSERT(key.reveal().size() == kKeyBytes);
  const auto refused = [] { return Error(Code::kDenied, "it was not encrypted by this key, or was changed since"); };
  if (encrypted.size() < kNonceBytes + kTagBytes || encrypted.size() > kLargestText) return refused();
  const std::string_view text = encrypted.substr(kNonceBytes, encrypted.size() - kNonceBytes - kTagBytes);
  std::string tag(encrypted.substr(encrypted.size() - kTagBytes));
  std::string out(text.size(), '\0');
  const Context context(EVP_CIPHER_CTX_new());
  int done = 0;
  const bool good =
      context != nullptr &&
      EVP_DecryptInit_ex(context.get(), aes_gcm(), nullptr, bytes_of(key.reveal()), bytes_of(encrypted)) == 1 &&
      EVP_DecryptUpdate(context.get(), nullptr, &done, bytes_of(bound_to), static_cast<int>(bound_to.size())) == 1 &&
      EVP_DecryptUpdate(context.get(), room_in(out, 0), &done, bytes_of(text), static_cast<int>(text.size())) == 1 &&
      EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1 &&
      EVP_DecryptFinal_ex(context.get(), room_in(out, text.size()), &done) == 1;
  Secret opened(std::move(out));
  if (!good) return refused();
  return opened;
}

Result<Secret> derive(const Secret& first, const Secret& second) {
  std::string key(kKeyBytes, '\0');
  if (HMAC(EVP_sha256(), first.reveal().data(), static_cast<int>(first.reveal().size()), bytes_of(second.reveal()),
           second.reveal().size(), room_in(key, 0), nullptr) == nullptr) {
    return Error(Code::kIo, "HMAC failed");
  }
  return Secret(std::move(key));
}

Result<std::string> fingerprint(const Secret& key) {
  const std::string text = "steppe key id " + key.reveal();
  std::array<std::byte, EVP_MAX_MD_SIZE> sum;
  unsigned size = 0;
  if (EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(sum.data()), &size, EVP_sha256(),
                 nullptr) != 1) {
    return Error(Code::kIo, "SHA-256 failed");
  }
  return hex(ByteView(sum).first(16));
}

Secret random_key(Rng& rng, size_t bytes) {
  std::string out(bytes, '\0');
  rng.fill(std::as_writable_bytes(std::span(out)));
  return Secret(std::move(out));
}

}  // namespace steppe::cipher
