#include "agent/fetch/s3_signature.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <array>
#include <format>

#include "init/base/text.h"

namespace steppe::client {
namespace {

using Sha256 = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

std::string hashed_for_s3(std::string_view text) {
  Sha256 digest{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return hex(std::as_bytes(std::span(digest)));
}

std::string keyed_for_s3(const std::string& key, std::string_view text) {
  Sha256 digest{};
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
       text.size(), digest.data(), nullptr);
  return {digest.begin(), digest.end()};
}

}  // namespace

void sign_s3_request(const Url& url, const S3Source& key, WallTime now, std::map<std::string, std::string>& headers,
                     const S3Call& call) {
  std::string stamp = format_rfc3339(now).substr(0, 19) + "Z";
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  const std::string body = call.body_sha256.empty() ? hashed_for_s3("") : call.body_sha256;
  headers["X-Amz-Date"] = stamp;
  headers["X-Amz-Content-Sha256"] = body;
  if (!key.token.empty()) headers["X-Amz-Security-Token"] = key.token;
  std::string host = url.host.contains(':') ? "[" + url.host + "]" : url.host;
  if (url.port != (url.scheme == "https" ? 443 : 80)) host += std::format(":{}", url.port);
  std::map<std::string, std::string> sorted{{"host", host}};
  for (const auto& [name, value] : headers) sorted[lower(name)] = trim(value);
  std::string lines, names;
  for (const auto& [name, value] : sorted) {
    lines += std::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }
  const size_t mark = url.target.find('?');
  const std::string request =
      std::format("{}\n{}\n{}\n{}\n{}\n{}", call.method, url.target.substr(0, mark),
                  mark == std::string::npos ? "" : url.target.substr(mark + 1), lines, names, body);
  const std::string scope = std::format("{}/{}/s3/aws4_request", stamp.substr(0, 8), key.region);
  std::string derived = "AWS4" + key.secret;
  for (const std::string_view part : split(scope, '/')) derived = keyed_for_s3(derived, part);
  const std::string signature =
      keyed_for_s3(derived, std::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", stamp, scope, hashed_for_s3(request)));
  headers["Authorization"] = std::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                                         key.key_id, scope, names, hex(as_bytes(signature)));
}

}  // namespace steppe::client
