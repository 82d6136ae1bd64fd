#include "agent/server/keyring/own_tokens.h"

#include <format>

#include "agent/lib/cipher/cipher.h"
#include "agent/schema/codec.h"
#include "init/base/bytes.h"

namespace steppe::server {
namespace {

constexpr size_t kLongestOwnToken = size_t{16} << 10;

// Only this very header is taken, so a token cannot choose its algorithm. A key id is 36 bytes long, and the text before
// it a multiple of three, which base64 encodes by itself.
constexpr std::string_view kOwnHeaderStart = R"({"alg":"HS256","typ":"JWT","kid":)";
constexpr size_t kOwnKeyIdBytes = 36;
static_assert(kOwnHeaderStart.size() % 3 == 0);

std::string own_header(std::string_view key_id) {
  return url_base64(as_bytes(std::format("{}\"{}\"}}", kOwnHeaderStart, key_id)));
}

Result<std::string> own_signature(const Keyring::Signing& signing, std::string_view signed_part) {
  STEPPE_TRY(const Secret key, cipher::derive(signing.seed, Secret("workload identities for this cluster")));
  STEPPE_TRY(const Secret mac, cipher::derive(key, Secret(std::string(signed_part))));
  return url_base64(as_bytes(mac.reveal()));
}

}  // namespace

Result<std::string> sign_own_token(Keyring& keyring, const google::protobuf::Message& claims) {
  STEPPE_TRY(const Keyring::Signing signing, keyring.signing_key());
  const std::string signed_part = own_header(signing.key_id) + "." + url_base64(as_bytes(schema::write_json(claims)));
  STEPPE_TRY(const std::string signature, own_signature(signing, signed_part));
  return signed_part + "." + signature;
}

bool is_own_token(std::string_view token) {
  static const std::string start = url_base64(as_bytes(kOwnHeaderStart));
  return token.starts_with(start);
}

Result<> verify_own_token(Keyring& keyring, std::string_view token, google::protobuf::Message& claims) {
  const auto foreign = [] { return Error(Code::kDenied, "it is no token that this cluster signed"); };
  const size_t first = token.find('.'), last = token.rfind('.');
  if (token.size() > kLongestOwnToken || first == last || !is_own_token(token)) return foreign();

  const Result<std::string> header = unbase64_url(token.substr(0, first));
  if (!header.ok() || header->size() < kOwnHeaderStart.size() + 1 + kOwnKeyIdBytes) return foreign();
  const Result<Keyring::Signing> signing =
      keyring.signing_key(header->substr(kOwnHeaderStart.size() + 1, kOwnKeyIdBytes));
  if (!signing.ok()) return signing.error().code() == Code::kNotFound ? foreign() : signing.error();

  STEPPE_TRY(const std::string signature, own_signature(*signing, token.substr(0, last)));
  if (!equal_in_constant_time(signature, std::string(token.substr(last + 1)))) return foreign();

  const Result<std::string> body = unbase64_url(token.substr(first + 1, last - first - 1));
  if (!body.ok() || !schema::read_json(*body, &claims).ok()) return foreign();
  return {};
}

}  // namespace steppe::server
