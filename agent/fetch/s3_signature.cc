#include "agent/fetch/s3_signature.h"

#include "agent/fetch/dialler.h"
#include "agent/lib/sigv4/signer.h"

namespace steppe::client {

void sign_s3_request(const Url& url, const S3Source& key, WallTime now, std::map<std::string, std::string>& headers,
                     const S3Call& call) {
  const std::string body = call.body_sha256.empty() ? sigv4::sha256_hex("") : call.body_sha256;
  headers["X-Amz-Content-Sha256"] = body;

  const sigv4::Request request{call.method, host_header(url), url.target, {headers.begin(), headers.end()}, body};
  const sigv4::Credentials credentials{key.key_id, Secret(key.secret), Secret(key.token), key.region, "s3"};
  for (auto& [name, value] : sigv4::sign(request, credentials, now)) headers[name] = std::move(value);
}

}  // namespace steppe::client
