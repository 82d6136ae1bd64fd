// Policies, JWTs and key sets come over the API: any text is refused or read, and no policy makes a management token.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "agent/acl/jwt.h"
#include "agent/acl/token_identity.h"
#include "agent/schema/acl.pb.h"
#include "init/base/assert.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using steppe::endpoint::Capability;
  const std::string text(reinterpret_cast<const char*>(data), size);
  const auto keys = steppe::acl::keys_of_jwks(text).value_or(std::vector<steppe::acl::PublicKey>());
  const std::string algorithms[] = {"RS256", "ES256", "EdDSA"};
  STEPPE_ASSERT(!steppe::acl::signed_claims(text, keys, algorithms).ok());
  steppe::schema::ACLGrant grant;
  grant.add_rules(text);
  const auto identity = steppe::acl::Compiler().compile(grant);
  if (!identity.ok()) return 0;
  STEPPE_ASSERT(text.empty() || steppe::acl::policy_json(text).ok());
  const steppe::endpoint::Identity& who = **identity;
  STEPPE_ASSERT(!who.allows(Capability::kManagement, {}) && !who.allows(Capability::kNodeSelf, {}));
  STEPPE_ASSERT(!who.allows(Capability::kReadJob, "default") || who.allows_somewhere(Capability::kReadJob));
  STEPPE_ASSERT(!who.allows(Capability::kReadJob, "default") || who.sees_namespace("default"));
  return 0;
}
