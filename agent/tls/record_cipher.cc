#include "agent/tls/record_cipher.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/kdf.h>

#include <format>
#include <span>

#include "agent/tls/certificate.h"
#include "init/base/assert.h"

namespace steppe::tls {

struct CipherSuite {
  uint16_t number;
  const char* cipher;
  const char* digest;
  size_t key_size;
};

namespace {

constexpr int kTagSize = 16;
constexpr std::array kCipherSuites{
    CipherSuite{0x1301, "AES-128-GCM", "SHA256", 16},
    CipherSuite{0x1302, "AES-256-GCM", "SHA384", 32},
    CipherSuite{0x1303, "ChaCha20-Poly1305", "SHA256", 32},
};

unsigned char* octets(char* text) { return reinterpret_cast<unsigned char*>(text); }

// The connections of a thread share one context, keyed anew for each record. That takes less time than fetching an idle
// connection's own from memory, and saves 2 KiB for each.
EVP_CIPHER_CTX* cipher_context(const CipherSuite& suite) {
  using Context = std::unique_ptr<EVP_CIPHER_CTX, Freed<EVP_CIPHER_CTX_free>>;
  thread_local std::array<Context, kCipherSuites.size()> contexts;
  Context& context = contexts[&suite - kCipherSuites.data()];
  if (context) return context.get();

  context.reset(EVP_CIPHER_CTX_new());
  const std::unique_ptr<EVP_CIPHER, Freed<EVP_CIPHER_free>> cipher(EVP_CIPHER_fetch(nullptr, suite.cipher, nullptr));
  STEPPE_ASSERT(context && cipher && EVP_EncryptInit_ex2(context.get(), cipher.get(), nullptr, nullptr, nullptr) == 1);
  return context.get();
}

// HKDF-Expand-Label (7.1).
bool expand_label(const CipherSuite& suite, const Secret& secret, std::string_view label, std::string_view context,
                  std::span<unsigned char> out) {
  const auto bytes = [](const char* name, std::string_view value) {
    return OSSL_PARAM_construct_octet_string(name, const_cast<char*>(value.data()), value.size());
  };
  int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
  const std::array parameters{
      OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, const_cast<char*>(suite.digest), 0),
      bytes(OSSL_KDF_PARAM_KEY, secret.reveal()),
      bytes(OSSL_KDF_PARAM_PREFIX, "tls13 "),
      bytes(OSSL_KDF_PARAM_LABEL, label),
      context.empty() ? OSSL_PARAM_construct_end() : bytes(OSSL_KDF_PARAM_DATA, context),
      OSSL_PARAM_construct_end(),
  };

  const std::unique_ptr<EVP_KDF, Freed<EVP_KDF_free>> kdf(EVP_KDF_fetch(nullptr, OSSL_KDF_NAME_TLS1_3_KDF, nullptr));
  const std::unique_ptr<EVP_KDF_CTX, Freed<EVP_KDF_CTX_free>> state(EVP_KDF_CTX_new(kdf.get()));
  return state && EVP_KDF_derive(state.get(), out.data(), out.size(), parameters.data()) == 1;
}

}  // namespace

Result<const CipherSuite*> find_cipher_suite(uint16_t number) {
  for (const CipherSuite& suite : kCipherSuites) {
    if (suite.number == number) return &suite;
  }
  return Error(Code::kUnsupported,
               std::format("cipher suite {:#06x}: agents need AES-GCM or ChaCha20-Poly1305; see Ciphersuites in "
                           "openssl.cnf",
                           number));
}

Result<std::string> export_from(const CipherSuite& suite, const Secret& exporter, std::string_view label,
                                size_t bytes) {
  std::string empty_hash(EVP_MAX_MD_SIZE, '\0');
  size_t size = 0;
  bool done = EVP_Q_digest(nullptr, suite.digest, nullptr, "", 0, octets(empty_hash.data()), &size) == 1;
  empty_hash.resize(size);

  std::string derived(size, '\0');
  std::string out(bytes, '\0');
  done = done && expand_label(suite, exporter, label, empty_hash, {octets(derived.data()), size});
  done = done && expand_label(suite, Secret(std::move(derived)), "exporter", empty_hash, {octets(out.data()), bytes});
  if (!done) return openssl_error(Code::kInvalid, std::format("export a key for \"{}\"", label));
  return out;
}

RecordCipher::RecordCipher(const CipherSuite& suite, Secret traffic) : suite_(suite), traffic_(std::move(traffic)) {
  derive();
}

RecordCipher::~RecordCipher() {
  OPENSSL_cleanse(key_.data(), key_.size());
  OPENSSL_cleanse(iv_.data(), iv_.size());
}

void RecordCipher::derive() {
  STEPPE_ASSERT(!traffic_.empty());
  STEPPE_ASSERT(expand_label(suite_, traffic_, "key", {}, std::span(key_).first(suite_.key_size)));
  STEPPE_ASSERT(expand_label(suite_, traffic_, "iv", {}, iv_));
  sequence_ = 0;
}

void RecordCipher::update() {
  std::string next(traffic_.reveal().size(), '\0');
  STEPPE_ASSERT(expand_label(suite_, traffic_, "traffic upd", {}, {octets(next.data()), next.size()}));
  traffic_ = Secret(std::move(next));
  derive();
}

RecordCipher::Nonce RecordCipher::next_nonce() {
  Nonce nonce = iv_;
  for (size_t i = 0; i < sizeof sequence_; ++i)
    nonce[nonce.size() - 1 - i] ^= static_cast<unsigned char>(sequence_ >> (8 * i));
  ++sequence_;
  return nonce;
}

void RecordCipher::seal(ContentType type, std::string_view content, std::string& out) {
  STEPPE_ASSERT(content.size() <= kLargestContent);
  const size_t start = out.size();
  const int inner = static_cast<int>(content.size()) + 1;
  const int length = inner + kTagSize;
  out.append({static_cast<char>(ContentType::kData), 3, 3, static_cast<char>(length >> 8), static_cast<char>(length)});
  out.append(content);
  out.push_back(static_cast<char>(type));
  out.append(kTagSize, '\0');

  unsigned char* header = octets(out.data() + start);
  unsigned char* body = header + kRecordHeader;
  EVP_CIPHER_CTX* context = cipher_context(suite_);
  int count = 0;
  const bool sealed = EVP_EncryptInit_ex2(context, nullptr, key_.data(), next_nonce().data(), nullptr) == 1 &&
                      EVP_EncryptUpdate(context, nullptr, &count, header, kRecordHeader) == 1 &&
                      EVP_EncryptUpdate(context, body, &count, body, inner) == 1 && count == inner &&
                      EVP_EncryptFinal_ex(context, body + inner, &count) == 1 &&
                      EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, kTagSize, body + inner) == 1;
  STEPPE_ASSERT(sealed);
}

Result<RecordCipher::Opened> RecordCipher::open(std::string_view record, char* space) {
  if (record.size() < kRecordOverhead || record.size() > kLargestContent + kRecordOverhead)
    return Error(Code::kIo, "TLS: a record of a wrong length");

  const int inner = static_cast<int>(record.size() - kRecordHeader) - kTagSize;
  const unsigned char* header = reinterpret_cast<const unsigned char*>(record.data());
  const unsigned char* body = header + kRecordHeader;
  auto* tag = const_cast<unsigned char*>(body + inner);
  EVP_CIPHER_CTX* context = cipher_context(suite_);
  int count = 0;
  const bool genuine = EVP_DecryptInit_ex2(context, nullptr, key_.data(), next_nonce().data(), nullptr) == 1 &&
                       EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kTagSize, tag) == 1 &&
                       EVP_DecryptUpdate(context, nullptr, &count, header, kRecordHeader) == 1 &&
                       EVP_DecryptUpdate(context, octets(space), &count, body, inner) == 1 && count == inner &&
                       EVP_DecryptFinal_ex(context, octets(space + inner), &count) == 1;
  if (!genuine) {
    OPENSSL_cleanse(space, inner);
    ERR_clear_error();
    return Error(Code::kIo, "TLS: decryption failed or bad record mac");
  }

  const std::string_view padded(space, inner);
  const size_t type_at = padded.find_last_not_of('\0');
  if (type_at == std::string_view::npos) return Error(Code::kIo, "TLS: a record without a content type");
  return Opened{static_cast<ContentType>(padded[type_at]), padded.substr(0, type_at)};
}

}  // namespace steppe::tls
