#pragma once

#include <openssl/evp.h>
#include <openssl/types.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/clock.h"
#include "init/base/result.h"

// Keys and certificates of X.509 (RFC 5280), for the files of this room.
namespace steppe::tls {

template <auto Free>
struct Freed {
  template <class T>
  void operator()(T* it) const {
    Free(it);
  }
};
using Key = std::unique_ptr<EVP_PKEY, Freed<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, Freed<X509_free>>;

// What OpenSSL last noted on this thread, which is forgotten then.
std::string openssl_text();
Error openssl_error(Code code, std::string_view what);

Result<Key> make_key();  // P-256

// "sha256//" and base64 of the digest of the public key (RFC 7469).
Result<std::string> pin_of(const X509* certificate);

struct Order {
  enum class Kind : uint8_t { kPlain, kEnd, kAuthority };
  std::string subject;             // the common name
  std::vector<std::string> names;  // DNS names and IP addresses, checked by the two below; URIs without commas
  Kind kind = Kind::kPlain;        // kPlain has no extensions but its names
  // Good for ever when `until` is 0: whoever checks it compares the key, and the clock of a machine that has just been made
  // may be anything.
  WallTime from{};
  WallTime until{};
  // Of an authority: it may then certify only servers, by DNS names below these (RFC 5280, section 4.2.1.10).
  std::vector<std::string> permitted_domains = {};
};
// Over the public half of `key`, signed by the issuer, or by itself when that is null.
Result<Certificate> make_certificate(EVP_PKEY* key, const Order& order, X509* issuer = nullptr,
                                     EVP_PKEY* issuer_key = nullptr);

// Letters, digits, '-' and '_' in labels of 1 to 63 between dots, at most 253 in all.
bool is_dns_name(std::string_view name);
bool is_ip_address(std::string_view name);

// PEM (RFC 7468). `what` names the thing in errors, which are kInvalid. No file is ever asked for a passphrase.
Result<std::vector<Certificate>> read_certificates(std::string_view pem, std::string_view what);  // one at least
Result<Key> read_private_key(std::string_view pem);
Result<Key> read_public_key(std::string_view pem);
Result<std::string> write_pem(const X509* certificate);
Result<std::string> write_private_pem(const EVP_PKEY* key);
Result<std::string> write_public_pem(const EVP_PKEY* key);

// What the context's end shows: the certificate, with those between it and its authority behind it, and its key.
Result<> use_certificate(SSL_CTX* context, std::string_view certificate, std::string_view key);

// The DNS names of the subjectAltName, then the common name if it is not among them.
std::vector<std::string> names_of(const X509* certificate);
// "2026-12-23T03:14:32Z"
std::string date_text(const ASN1_TIME* time);

}  // namespace steppe::tls
