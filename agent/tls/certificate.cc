#include "agent/tls/certificate.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <format>
#include <span>

#include "init/base/bytes.h"
#include "init/base/concat.h"
#include "init/base/text.h"

namespace steppe::tls {
namespace {

using Bio = std::unique_ptr<BIO, Freed<BIO_free_all>>;

int no_passphrase(char*, int, int, void*) { return -1; }

template <class Write>
Result<std::string> to_pem(Write write) {
  const Bio memory(BIO_new(BIO_s_mem()));
  if (!memory || write(memory.get()) != 1) return openssl_error(Code::kExhausted, "write PEM");
  const char* data = nullptr;
  const auto size = BIO_get_mem_data(memory.get(), &data);
  return std::string(data, static_cast<size_t>(size));
}

bool set_serial(X509* certificate) {
  std::array<unsigned char, 8> bytes;
  if (RAND_bytes(bytes.data(), bytes.size()) != 1) return false;
  constexpr unsigned char kPositive = 0x7f;
  bytes[0] &= kPositive;
  uint64_t number = 0;
  for (const unsigned char byte : bytes) number = number << 8 | byte;
  return ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), number) == 1;
}

bool set_time(ASN1_TIME* field, WallTime time, const char* otherwise) {
  if (time.unix_ns == 0) return ASN1_TIME_set_string_X509(field, otherwise) == 1;
  return ASN1_TIME_set(field, time.unix_ns / 1'000'000'000) != nullptr;
}

bool set_subject(X509* certificate, const std::string& name) {
  constexpr size_t kLongest = 64;  // ub-common-name; the names of the extension have room for more
  if (name.size() > kLongest) return true;
  const auto* text = reinterpret_cast<const unsigned char*>(name.data());
  X509_NAME* subject = X509_get_subject_name(certificate);
  return X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, text, static_cast<int>(name.size()), -1, 0) == 1;
}

bool add_extension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const std::unique_ptr<X509_EXTENSION, Freed<X509_EXTENSION_free>> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
  return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
}

bool add_extensions(X509* certificate, X509* issuer, const Order& order) {
  const auto add = [&](int kind, const std::string& value) { return add_extension(certificate, issuer, kind, value); };
  std::string names;
  for (const std::string& name : order.names) {
    names += std::format("{}{}:{}", names.empty() ? "" : ",",
                         name.contains("://")  ? "URI"
                         : is_ip_address(name) ? "IP"
                                               : "DNS",
                         name);
  }
  if (!names.empty() && !add(NID_subject_alt_name, names)) return false;
  if (!order.permitted_domains.empty()) {
    // A kind of name that the extension does not mention is not constrained.
    std::string subtrees = "critical,excluded;IP:0.0.0.0/0.0.0.0,excluded;IP:::/::";
    for (const std::string& domain : order.permitted_domains) subtrees += ",permitted;DNS:" + domain;
    if (!add(NID_name_constraints, subtrees) || !add(NID_ext_key_usage, "serverAuth")) return false;
  }
  switch (order.kind) {
    case Order::Kind::kPlain: return true;
    case Order::Kind::kEnd:
      return add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, "critical,digitalSignature") &&
             add(NID_ext_key_usage, "serverAuth,clientAuth") && add(NID_subject_key_identifier, "hash") &&
             add(NID_authority_key_identifier, "keyid");
    case Order::Kind::kAuthority:
      return add(NID_basic_constraints, "critical,CA:TRUE") && add(NID_key_usage, "critical,keyCertSign,cRLSign") &&
             add(NID_subject_key_identifier, "hash") &&
             (issuer == certificate || add(NID_authority_key_identifier, "keyid"));  // strict verifiers demand it
  }
  return false;
}

std::string text_of(const ASN1_STRING* value) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, value);
  std::string out(reinterpret_cast<const char*>(utf8), size > 0 ? static_cast<size_t>(size) : 0);
  OPENSSL_free(utf8);
  return out;
}

}  // namespace

std::string openssl_text() {
  const unsigned long code = ERR_peek_last_error();
  ERR_clear_error();
  if (code == 0) return "no reason given";
  const char* reason = ERR_reason_error_string(code);
  if (reason != nullptr) return reason;

  char text[32];
  std::snprintf(text, sizeof text, "error %lx", code);
  return text;
}

Error openssl_error(Code code, std::string_view what) { return Error(code, concat({what, ": ", openssl_text()})); }

Result<Key> make_key() {
  Key key(EVP_EC_gen("P-256"));
  if (!key) return openssl_error(Code::kExhausted, "make a key");
  return key;
}

Result<std::string> pin_of(const X509* certificate) {
  unsigned char* der = nullptr;
  const int size = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &der);
  std::array<unsigned char, 32> digest;
  const bool done =
      size > 0 && EVP_Digest(der, static_cast<size_t>(size), digest.data(), nullptr, EVP_sha256(), nullptr) == 1;
  OPENSSL_free(der);
  if (!done) return openssl_error(Code::kExhausted, "digest a key");
  return "sha256//" + base64(std::as_bytes(std::span(digest)));
}

Result<Certificate> make_certificate(EVP_PKEY* key, const Order& order, X509* issuer, EVP_PKEY* issuer_key) {
  Certificate out(X509_new());
  const bool done =
      out && X509_set_version(out.get(), X509_VERSION_3) == 1 && set_serial(out.get()) &&
      set_time(X509_getm_notBefore(out.get()), order.from, "19700101000000Z") &&
      set_time(X509_getm_notAfter(out.get()), order.until, "99991231235959Z") &&
      set_subject(out.get(), order.subject) &&
      X509_set_issuer_name(out.get(), X509_get_subject_name(issuer != nullptr ? issuer : out.get())) == 1 &&
      X509_set_pubkey(out.get(), key) == 1 &&
      add_extensions(out.get(), issuer != nullptr ? issuer : out.get(), order) &&
      X509_sign(out.get(), issuer_key != nullptr ? issuer_key : key, EVP_sha256()) > 0;
  if (!done) return openssl_error(Code::kExhausted, "make a certificate");
  return out;
}

Result<> use_certificate(SSL_CTX* context, std::string_view certificate, std::string_view key) {
  STEPPE_TRY(const std::vector<Certificate> chain, read_certificates(certificate, "certificate"));
  STEPPE_TRY(const Key private_key, read_private_key(key));
  bool fit = SSL_CTX_use_certificate(context, chain.front().get()) == 1 &&
             SSL_CTX_use_PrivateKey(context, private_key.get()) == 1;
  for (size_t i = 1; fit && i < chain.size(); ++i) fit = SSL_CTX_add1_chain_cert(context, chain[i].get()) == 1;
  if (!fit) return openssl_error(Code::kInvalid, "the certificate and the key do not belong together");
  return {};
}

bool is_ip_address(std::string_view name) {
  const std::unique_ptr<ASN1_OCTET_STRING, Freed<ASN1_OCTET_STRING_free>> bytes(
      a2i_IPADDRESS(std::string(name).c_str()));
  return bytes != nullptr;
}

bool is_dns_name(std::string_view name) {
  constexpr size_t kLongestName = 253;
  constexpr size_t kLongestLabel = 63;
  if (name.size() > kLongestName) return false;
  return std::ranges::all_of(split(name, '.'), [](std::string_view label) {
    return !label.empty() && label.size() <= kLongestLabel && std::ranges::all_of(label, [](char c) {
      return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '_';
    });
  });
}

Result<std::vector<Certificate>> read_certificates(std::string_view pem, std::string_view what) {
  const Bio memory(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  std::vector<Certificate> out;
  while (Certificate next{PEM_read_bio_X509(memory.get(), nullptr, no_passphrase, nullptr)})
    out.push_back(std::move(next));
  // The end of the text is an error of its own kind.
  const bool at_the_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  if (out.empty() && at_the_end) {
    ERR_clear_error();
    return Error(Code::kInvalid, concat({what, ": no certificate in PEM"}));
  }
  if (!at_the_end) return openssl_error(Code::kInvalid, what);
  ERR_clear_error();
  return out;
}

Result<Key> read_private_key(std::string_view pem) {
  const Bio memory(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  Key key(PEM_read_bio_PrivateKey(memory.get(), nullptr, no_passphrase, nullptr));
  if (!key) return openssl_error(Code::kInvalid, "private key in PEM, without a passphrase");
  return key;
}

Result<Key> read_public_key(std::string_view pem) {
  const Bio memory(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  Key key(PEM_read_bio_PUBKEY(memory.get(), nullptr, no_passphrase, nullptr));
  if (!key) return openssl_error(Code::kInvalid, "public key in PEM");
  return key;
}

Result<std::string> write_pem(const X509* certificate) {
  return to_pem([&](BIO* to) { return PEM_write_bio_X509(to, certificate); });
}
Result<std::string> write_private_pem(const EVP_PKEY* key) {
  return to_pem([&](BIO* to) { return PEM_write_bio_PKCS8PrivateKey(to, key, nullptr, nullptr, 0, nullptr, nullptr); });
}
Result<std::string> write_public_pem(const EVP_PKEY* key) {
  return to_pem([&](BIO* to) { return PEM_write_bio_PUBKEY(to, key); });
}

std::vector<std::string> names_of(const X509* certificate) {
  std::vector<std::string> out;
  const std::unique_ptr<GENERAL_NAMES, Freed<GENERAL_NAMES_free>> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_DNS) out.push_back(text_of(name->d.dNSName));
  }
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0) return out;
  std::string common = text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (!std::ranges::contains(out, common)) out.push_back(std::move(common));
  return out;
}

std::string date_text(const ASN1_TIME* time) {
  const std::unique_ptr<ASN1_TIME, Freed<ASN1_TIME_free>> start(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int seconds = 0;
  if (!start || ASN1_TIME_diff(&days, &seconds, start.get(), time) != 1) return "no date";
  const std::chrono::sys_seconds at{std::chrono::days(days) + std::chrono::seconds(seconds)};
  return std::format("{:%Y-%m-%dT%H:%M:%SZ}", at);
}

}  // namespace steppe::tls
