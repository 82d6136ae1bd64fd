#include "agent/cluster/connections/member_id.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <span>

#include "init/base/bytes.h"

namespace steppe::connections {
namespace {

constexpr std::string_view kMemberDomain = ".member.nomad";
constexpr std::string_view kMemberIdKey = "steppe member";
constexpr size_t kMemberIdDigits = 32;

}  // namespace

std::string member_id(std::string_view secret) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> sum{};
  (void)HMAC(EVP_sha256(), kMemberIdKey.data(), static_cast<int>(kMemberIdKey.size()),
             reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), sum.data(), nullptr);
  return hex(std::as_bytes(std::span(sum))).substr(0, kMemberIdDigits);
}

std::string member_certificate_name(std::string_view id) { return std::string(id).append(kMemberDomain); }

std::string certified_member(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (name.size() == kMemberIdDigits + kMemberDomain.size() && name.ends_with(kMemberDomain))
      return name.substr(0, kMemberIdDigits);
  }
  return "";
}

}  // namespace steppe::connections
