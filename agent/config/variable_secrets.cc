#include "agent/config/variable_secrets.h"

#include "init/base/text.h"

namespace steppe::config {

bool names_credential(std::string_view name) {
  const std::string small = lower(name);
  for (const char* part : {"token", "secret", "password", "passwd", "passphrase", "credentials", "_key"}) {
    if (small.contains(part)) return true;
  }
  return small == "consul_http_auth" || small == "aws_metadata_url";
}

std::string without_url_credentials(std::string_view name, std::string_view value) {
  constexpr std::string_view kSchemeEnd = "://";
  std::string out(value);

  // A proxy's address has no path, and people leave "/" and "@" in its password unescaped.
  if (const size_t at = out.rfind('@'); at != std::string::npos && lower(name).ends_with("_proxy")) {
    const size_t colon = out.find(':');
    const bool has_scheme = colon < at && value.substr(colon).starts_with(kSchemeEnd);
    return out.substr(0, has_scheme ? colon + kSchemeEnd.size() : 0) + out.substr(at + 1);
  }

  for (size_t start = out.find(kSchemeEnd); start != std::string::npos; start = out.find(kSchemeEnd, start)) {
    start += kSchemeEnd.size();
    const size_t at = out.rfind('@', out.find_first_of("/ ", start));
    if (at != std::string::npos && at >= start) out.erase(start, at + 1 - start);
  }
  return out;
}

}  // namespace steppe::config
