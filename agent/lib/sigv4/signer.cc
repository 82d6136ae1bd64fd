#include "agent/lib/sigv4/signer.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <array>
#include <format>
#include <map>

#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::sigv4 {
namespace {

using Digest = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

std::string hmac(const std::string& key, std::string_view text) {
  Digest digest{};
  const unsigned char* made =
      HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
           text.size(), digest.data(), nullptr);
  STEPPE_ASSERT(made != nullptr);
  return {digest.begin(), digest.end()};
}

}  // namespace

std::string sha256_hex(std::string_view text) {
  Digest digest{};
  const unsigned char* made = SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  STEPPE_ASSERT(made != nullptr);
  return hex(std::as_bytes(std::span(digest)));
}

Headers sign(const Request& request, const Credentials& credentials, WallTime now) {
  std::string stamp = format_rfc3339(now).substr(0, 19) + "Z";
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  Headers added{{"X-Amz-Date", stamp}};
  if (!credentials.session_token.empty())
    added.emplace_back("X-Amz-Security-Token", credentials.session_token.reveal());

  std::map<std::string, std::string> sorted{{"host", request.host}};
  for (const auto& [name, value] : request.headers) sorted[lower(name)] = trim(value);
  for (const auto& [name, value] : added) sorted[lower(name)] = trim(value);
  std::string lines, names;
  for (const auto& [name, value] : sorted) {
    lines += std::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }

  const size_t mark = request.target.find('?');
  const std::string query = mark == std::string::npos ? "" : request.target.substr(mark + 1);
  const std::string canonical = std::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, request.target.substr(0, mark),
                                            query, lines, names, request.body_sha256);

  const std::string scope =
      std::format("{}/{}/{}/aws4_request", stamp.substr(0, 8), credentials.region, credentials.service);
  std::string key = "AWS4" + credentials.secret.reveal();
  for (const std::string_view part : split(scope, '/')) key = hmac(key, part);
  const std::string signature =
      hmac(key, std::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", stamp, scope, sha256_hex(canonical)));

  added.emplace_back("Authorization", std::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                                                  credentials.key_id, scope, names, hex(as_bytes(signature))));
  return added;
}

}  // namespace steppe::sigv4
