#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/base/secret.h"

// Record protection of TLS 1.3 (RFC 8446 5.2 to 5.5, 7.2 to 7.5) on OpenSSL's ciphers and key derivation. No I/O.
namespace steppe::tls {

inline constexpr size_t kRecordHeader = 5;
inline constexpr size_t kLargestContent = 16 << 10;
inline constexpr size_t kRecordOverhead = kRecordHeader + 1 + 16;  // with the content type and the tag

enum class ContentType : uint8_t { kAlert = 21, kHandshake = 22, kData = 23 };

struct CipherSuite;
// By its number on the wire. kUnsupported for all but AES-GCM and ChaCha20-Poly1305. The suite is never freed.
Result<const CipherSuite*> find_cipher_suite(uint16_t number);

// TLS-Exporter without a context.
Result<std::string> export_from(const CipherSuite& suite, const Secret& exporter, std::string_view label, size_t bytes);

// One direction of a connection. Not copied: two copies would use the same nonces.
class RecordCipher {
 public:
  struct Opened {
    ContentType type;
    std::string_view content;
  };

  // Requires a traffic secret that has protected no record yet.
  RecordCipher(const CipherSuite& suite, Secret traffic);
  RecordCipher(const RecordCipher&) = delete;
  ~RecordCipher();

  // Appends one record. Requires at most kLargestContent bytes.
  void seal(ContentType type, std::string_view content, std::string& out);
  // Decrypts the next record, header included, into `space`, which has room for as many bytes.
  // kIo for one that is forged, repeated, out of order or malformed.
  Result<Opened> open(std::string_view record, char* space);

  // Moves to the next generation of keys.
  void update();
  uint64_t records() const { return sequence_; }  // under the present key

 private:
  using Nonce = std::array<unsigned char, 12>;

  void derive();
  Nonce next_nonce();

  const CipherSuite& suite_;
  Secret traffic_;
  std::array<unsigned char, 32> key_{};
  Nonce iv_{};
  uint64_t sequence_ = 0;
};

}  // namespace steppe::tls
