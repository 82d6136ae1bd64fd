#include "agent/services/catalog/login_hashes.h"

#include "init/base/text.h"

namespace steppe::catalog {

bool may_read_hashes(const endpoint::Identity& who, std::string_view space) {
  return (who.workload() != nullptr && who.workload()->space == space) ||
         who.allows(endpoint::Capability::kReadJob, space);
}

bool is_login_tag(std::string_view tag) {
  if (!tag.contains('=')) return false;

  const std::string key = lower(trim(tag.substr(0, tag.find('='))));
  return key.ends_with(".basicauth.users") || key.contains(".basicauth.users[");
}

void hide_hashes(google::protobuf::RepeatedPtrField<std::string>& tags) {
  constexpr size_t kSaltAndDigestLength = 53;  // In bcrypt's alphabet, a dot is zero.
  for (std::string& tag : tags) {
    if (!is_login_tag(tag)) continue;
    tag.resize(tag.find('='));
    tag.append("=hidden:$2a$04$").append(kSaltAndDigestLength, '.');
  }
}

}  // namespace steppe::catalog
