#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/keyring.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/state/items.h"
#include "agent/state/snapshot.h"
#include "agent/state/store.h"
#include "init/base/clock.h"
#include "init/base/rng.h"
#include "init/base/secret.h"

// What the cluster keeps secret, and what opens it.
//
//   recovery key   on the servers' disks alone, the same on each (key_keeper.h): never in the log, the state or a snapshot.
//                  One snapshot and this key give everything back
//   root keys      rows of the state, encrypted by the recovery key; one is active, the others open what they sealed
//   sealed rows    items whose secret part a root key encrypts: variables, and what else tables.h marks as sealed
namespace steppe::server {

// All kinds whose rows are SealedItem.
std::vector<std::string_view> sealed_kinds();
bool is_sealed_by(const state::ItemView& item, std::string_view key_id);
// Returns the write that replaces the clear part of a sealed row and keeps its secret, if the row has not changed.
schema::ItemWrite with_clear_part(std::string_view kind, const state::ItemView& item, std::string shown);

namespace root_key {
inline constexpr std::string_view kActive = "active";
inline constexpr std::string_view kInactive = "inactive";
inline constexpr std::string_view kPrepublished = "prepublished";  // active at its publish_time
inline constexpr std::string_view kRekeying = "rekeying";  // rows are being encrypted by the active one instead
}  // namespace root_key

struct RootKey {
  std::string id;
  schema::RootKeyRecord record;
  uint64_t create_index = 0;
  uint64_t modify_index = 0;
};

class Keyring {
 public:
  Keyring(state::Store& store, Rng& rng) : store_(store), rng_(rng) {}

  // ---- Recovery keys, as key_keeper.h finds and keeps them ----
  // The id of the one that the cluster uses; "": none yet.
  std::string recovery_key() const;
  bool has(const std::string& id) const { return recovery_keys_.contains(id); }
  const std::map<std::string, Secret>& recovery_keys() const { return recovery_keys_; }
  Result<std::string> learn(const Secret& key);  // its id
  // Ids of those that the state needs and this server lacks.
  std::vector<std::string> missing() const;

  // ---- Secrets. kUnavailable while the cluster has no keys, or this server not yet what opens them: try again ----
  Result<std::string> seal(std::string_view secret, std::string_view bound_to);
  Result<Secret> open(std::string_view sealed, std::string_view bound_to);

  // The same for rows of sealed_kinds(): `shown` is for lists and stands in the clear.
  Result<schema::ItemWrite> seal_item(std::string_view kind, std::string_view id, std::string shown,
                                      std::string_view secret);
  struct Opened {
    std::string shown;
    Secret secret;
  };
  Result<Opened> open_item(std::string_view kind, const state::ItemView& item);

  // What a token is signed by (Ed25519), and the id that it names; and the same by that id.
  struct Signing {
    std::string key_id;
    Secret seed;
  };
  Result<Signing> signing_key(std::string_view key_id = {});

  // The RSA half of a root key (rsa_tokens.h): the key's row with it, and its private part from that row.
  Result<schema::ItemWrite> with_rsa_half(const RootKey& key, std::string modulus, const Secret& private_key);
  Result<Secret> rsa_half(const RootKey& key);

  // ---- Root keys ----
  std::vector<RootKey> root_keys() const;  // by create index
  std::optional<RootKey> active() const;
  static schema::ItemWrite with_rsa_by_default(schema::ItemWrite first);
  // Whether a sealed row needs it.
  bool in_use(std::string_view key_id) const;
  // Whether the cluster was founded with RS256 as its default for workload identities.
  bool rsa_by_default() const;
  // A new one, encrypted by the recovery key of that id. It inherits rsa_by_default().
  Result<schema::ItemWrite> new_root_key(const std::string& recovery_key, std::string_view state, WallTime now,
                                         int64_t publish_time = 0);
  static schema::ItemWrite with_state(const RootKey& key, std::string_view state);
  // Encrypted by the recovery key that the cluster uses instead of the one that came with a restored state, and with
  // its public half, which keys of earlier versions lack.
  Result<schema::ItemWrite> encrypt_anew(const RootKey& key);

 private:
  Result<schema::RootKeySecrets*> secrets_of(const std::string& key_id);

  state::Store& store_;
  Rng& rng_;
  std::map<std::string, Secret> recovery_keys_;
  std::map<std::string, schema::RootKeySecrets> opened_;  // by root key id: an id never means another key
};

}  // namespace steppe::server
