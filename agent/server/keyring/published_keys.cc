#include "agent/server/keyring/published_keys.h"

#include "agent/schema/tenancy.pb.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "agent/server/keyring/workload_identity.h"
#include "init/base/bytes.h"

namespace steppe::server {
namespace {

constexpr Duration kPublishedAfterUse = std::chrono::days(7);

schema::JsonWebKey ed25519_web_key(const RootKey& key) {
  schema::JsonWebKey shown;
  shown.set_use("sig");
  shown.set_kty("OKP");
  shown.set_kid(key.id);
  shown.set_crv("Ed25519");
  shown.set_alg("EdDSA");
  shown.set_x(url_base64(as_bytes(key.record.public_key())));
  return shown;
}

}  // namespace

bool signs_by_rsa(const Core& core) {
  return core.settings.rsa_identities || (core.settings.rsa_if_default && core.keyring->rsa_by_default());
}

// Keys that will sign one day are in it too, so that a verifier's cache has them in time.
schema::JsonWebKeySet published_keys(const std::vector<RootKey>& keys, bool by_rsa) {
  schema::JsonWebKeySet set;
  for (const RootKey& key : keys) {
    const schema::RootKeyRecord& record = key.record;
    if (record.withdrawn_index() != 0) continue;
    if (!record.rsa_modulus().empty()) *set.add_keys() = rsa_web_key(key);

    const bool has_signed = record.has_signs_eddsa() ? record.signs_eddsa() : !record.rsa_by_default();
    if ((has_signed || !by_rsa) && !record.public_key().empty()) *set.add_keys() = ed25519_web_key(key);
  }
  return set;
}

// A key does not record when it stopped signing. It had when its second successor was made: the first may have been
// made long before it became active.
std::optional<schema::ItemWrite> next_withdrawal(const std::vector<RootKey>& keys, const state::Snapshot& snapshot,
                                                 WallTime now) {
  for (size_t i = 0; i + 2 < keys.size(); ++i) {
    RootKey key = keys[i];
    if (key.record.state() != root_key::kInactive || key.record.withdrawn_index() != 0) continue;
    if (now.unix_ns - keys[i + 2].record.create_time() < kPublishedAfterUse.count()) continue;
    if (lasting_tokens_signed_before(snapshot, key.modify_index, kPublishedAfterUse)) continue;

    key.record.set_withdrawn_index(key.modify_index);
    return Keyring::with_state(key, root_key::kInactive);
  }
  return std::nullopt;
}

}  // namespace steppe::server
