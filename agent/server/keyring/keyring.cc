#include "agent/server/keyring/keyring.h"

#include <algorithm>
#include <format>

#include "agent/lib/cipher/cipher.h"
#include "agent/schema/cluster.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/tokens.h"
#include "agent/state/tables/tables.h"
#include "init/base/ids.h"

namespace steppe::server {
namespace {

using Envelopes = state::ItemTable<schema::SealedItem>;  // reads the rows of any sealed table whole

constexpr size_t kKeyIdBytes = 36;  // of a UUID as text, before what its key encrypted

std::string place_of(std::string_view kind, std::string_view id) { return state::item_key(kind, id); }

std::string_view key_of(std::string_view sealed) { return sealed.substr(0, std::min(sealed.size(), kKeyIdBytes)); }

std::string root_key_place(std::string_view id) { return place_of(tables::kRootKeys, id); }

}  // namespace

std::vector<std::string_view> sealed_kinds() {
  std::vector<std::string_view> names;
  for (const state::ItemKind& kind : tables::all()) {
    if (kind.storage == state::Storage::kSealed) names.push_back(kind.name);
  }
  return names;
}

bool is_sealed_by(const state::ItemView& item, std::string_view key_id) {
  const std::optional<schema::SealedItem> sealed = Envelopes::decode(item);
  return sealed && key_of(sealed->sealed()) == key_id;
}

schema::ItemWrite with_clear_part(std::string_view kind, const state::ItemView& item, std::string shown) {
  schema::SealedItem sealed = Envelopes::decode_or_blank(item);
  sealed.set_shown(std::move(shown));
  return state::encoded_put(kind, item.id(), sealed.SerializeAsString(), item.modify_index());
}

std::string Keyring::recovery_key() const {
  const state::Snapshot snapshot = store_.snapshot();
  return tables::kClusterRecord.find_or_new(snapshot, "cluster").row.recovery_key();
}

Result<std::string> Keyring::learn(const Secret& key) {
  if (key.reveal().size() != cipher::kKeyBytes)
    return Error(Code::kInvalid,
                 std::format("a recovery key has {} bytes, this one {}", cipher::kKeyBytes, key.reveal().size()));
  STEPPE_TRY(std::string id, cipher::fingerprint(key));
  recovery_keys_.insert_or_assign(id, key);
  return id;
}

std::vector<std::string> Keyring::missing() const {
  std::vector<std::string> out;
  const auto need = [&](const std::string& id) {
    if (!id.empty() && !has(id) && !std::ranges::contains(out, id)) out.push_back(id);
  };
  need(recovery_key());
  for (const RootKey& key : root_keys()) need(key.record.recovery_key());
  return out;
}

std::vector<RootKey> Keyring::root_keys() const {
  std::vector<RootKey> out;
  const state::Snapshot snapshot = store_.snapshot();
  tables::kRootKeys.each(snapshot, "", [&](const state::ItemView& item, schema::RootKeyRecord& record) {
    out.push_back({.id = std::string(item.id()),
                   .record = std::move(record),
                   .create_index = item.create_index(),
                   .modify_index = item.modify_index()});
  });
  std::ranges::sort(out, {}, &RootKey::create_index);
  return out;
}

std::optional<RootKey> Keyring::active() const {
  std::optional<RootKey> out;
  for (RootKey& key : root_keys()) {
    if (key.record.state() == root_key::kActive) out = std::move(key);
  }
  return out;
}

Result<schema::RootKeySecrets*> Keyring::secrets_of(const std::string& key_id) {
  if (const auto known = opened_.find(key_id); known != opened_.end()) return &known->second;
  const state::Snapshot snapshot = store_.snapshot();
  schema::RootKeyRecord record;
  if (!tables::kRootKeys.read(snapshot, key_id, record))
    return Error(Code::kNotFound, std::format("the cluster has no root key {}", key_id));
  const auto recovery = recovery_keys_.find(record.recovery_key());
  if (recovery == recovery_keys_.end()) {
    return Error(
        Code::kUnavailable,
        std::format("this server does not have recovery key {} yet, which opens the cluster's root keys; when no "
                    "server has it, give it back by `operator root keyring recover`",
                    record.recovery_key()));
  }
  STEPPE_TRY(const Secret clear, cipher::decrypt(recovery->second, record.secrets(), root_key_place(key_id)));
  schema::RootKeySecrets secrets;
  if (!secrets.ParseFromString(clear.reveal()) || secrets.cipher().size() != cipher::kKeyBytes)
    return Error(Code::kCorrupt, std::format("root key {} does not decode", key_id));
  return &opened_.insert_or_assign(key_id, std::move(secrets)).first->second;
}

Result<std::string> Keyring::seal(std::string_view secret, std::string_view bound_to) {
  const std::optional<RootKey> key = active();
  if (!key) return Error(Code::kUnavailable, "the cluster's root keys are not made yet: try again");
  STEPPE_TRY(schema::RootKeySecrets * secrets, secrets_of(key->id));
  STEPPE_TRY(const std::string encrypted, cipher::encrypt(Secret(secrets->cipher()), rng_, secret, bound_to));
  return key->id + encrypted;
}

Result<Secret> Keyring::open(std::string_view sealed, std::string_view bound_to) {
  if (sealed.size() < kKeyIdBytes) return Error(Code::kCorrupt, "no root key encrypted this");
  STEPPE_TRY(schema::RootKeySecrets * secrets, secrets_of(std::string(key_of(sealed))));
  return cipher::decrypt(Secret(secrets->cipher()), sealed.substr(kKeyIdBytes), bound_to);
}

Result<schema::ItemWrite> Keyring::seal_item(std::string_view kind, std::string_view id, std::string shown,
                                             std::string_view secret) {
  schema::SealedItem item;
  STEPPE_TRY(*item.mutable_sealed(), seal(secret, place_of(kind, id)));
  item.set_shown(std::move(shown));
  return state::encoded_put(kind, id, item.SerializeAsString());
}

Result<Keyring::Opened> Keyring::open_item(std::string_view kind, const state::ItemView& item) {
  std::optional<schema::SealedItem> sealed = Envelopes::decode(item);
  if (!sealed) return Error(Code::kCorrupt, std::format("{} {} does not decode", kind, item.id()));

  Result<Secret> secret = open(sealed->sealed(), place_of(kind, item.id()));
  if (!secret.ok()) return std::move(secret).error().wrap(std::format("{} {}", kind, item.id()));
  return Opened{.shown = std::move(*sealed->mutable_shown()), .secret = *std::move(secret)};
}

Result<Keyring::Signing> Keyring::signing_key(std::string_view key_id) {
  std::string id(key_id);
  if (id.empty()) {
    const std::optional<RootKey> key = active();
    if (!key) return Error(Code::kUnavailable, "the cluster's root keys are not made yet: try again");
    id = key->id;
  }
  // The secrets of a key that was removed stay in memory, and must verify nothing.
  if (!store_.snapshot().item(tables::kRootKeys, id))
    return Error(Code::kNotFound, std::format("the cluster has no root key {}", id));

  STEPPE_TRY(schema::RootKeySecrets * secrets, secrets_of(id));
  return Signing{.key_id = std::move(id), .seed = Secret(secrets->signing())};
}

Result<schema::ItemWrite> Keyring::with_rsa_half(const RootKey& key, std::string modulus, const Secret& private_key) {
  STEPPE_TRY(const schema::RootKeySecrets* secrets, secrets_of(key.id));
  RootKey changed = key;
  changed.record.set_rsa_modulus(std::move(modulus));
  STEPPE_TRY(*changed.record.mutable_rsa_private(),
             cipher::encrypt(Secret(secrets->cipher()), rng_, private_key.reveal(), root_key_place(key.id)));
  return with_state(changed, key.record.state());
}

Result<Secret> Keyring::rsa_half(const RootKey& key) {
  STEPPE_TRY(const schema::RootKeySecrets* secrets, secrets_of(key.id));
  return cipher::decrypt(Secret(secrets->cipher()), key.record.rsa_private(), root_key_place(key.id));
}

bool Keyring::in_use(std::string_view key_id) const {
  const state::Snapshot snapshot = store_.snapshot();
  bool used = false;
  for (const std::string_view kind : sealed_kinds()) {
    snapshot.each_item(kind, {}, state::Order::kForward, [&](const state::ItemView& item) {
      used = is_sealed_by(item, key_id);
      return !used;
    });
    if (used) break;
  }
  return used;
}

bool Keyring::rsa_by_default() const {
  const std::optional<RootKey> key = active();
  return key && key->record.rsa_by_default();
}

schema::ItemWrite Keyring::with_rsa_by_default(schema::ItemWrite first) {
  schema::RootKeyRecord flag;
  flag.set_rsa_by_default(true);
  first.mutable_value()->append(flag.SerializeAsString());  // protobuf merges what is concatenated
  return first;
}

Result<schema::ItemWrite> Keyring::new_root_key(const std::string& recovery_key, std::string_view state, WallTime now,
                                                int64_t publish_time) {
  const auto recovery = recovery_keys_.find(recovery_key);
  if (recovery == recovery_keys_.end())
    return Error(Code::kUnavailable, "this server does not have the cluster's recovery key yet: try again");
  schema::RootKeySecrets secrets;
  secrets.set_cipher(cipher::random_key(rng_).reveal());
  secrets.set_signing(cipher::random_key(rng_).reveal());
  schema::ItemWrite write = tables::kRootKeys.put(Uuid::random(rng_).text(), {});
  write.set_expected_index(0);
  schema::RootKeyRecord record;
  record.set_state(std::string(state));
  record.set_create_time(now.unix_ns);
  record.set_publish_time(publish_time);
  record.set_rsa_by_default(rsa_by_default());
  record.set_recovery_key(recovery_key);
  STEPPE_TRY(*record.mutable_public_key(), public_key_of(Secret(secrets.signing())));
  const Secret clear(secrets.SerializeAsString());
  STEPPE_TRY(*record.mutable_secrets(),
             cipher::encrypt(recovery->second, rng_, clear.reveal(), root_key_place(write.id())));
  write.set_value(record.SerializeAsString());
  return write;
}

schema::ItemWrite Keyring::with_state(const RootKey& key, std::string_view state) {
  schema::RootKeyRecord record = key.record;
  record.set_state(std::string(state));
  if (state == root_key::kActive) record.clear_publish_time();
  schema::ItemWrite write = tables::kRootKeys.put(key.id, record);
  write.set_expected_index(key.modify_index);
  return write;
}

Result<schema::ItemWrite> Keyring::encrypt_anew(const RootKey& key) {
  const std::string current = recovery_key();
  const auto recovery = recovery_keys_.find(current);
  if (recovery == recovery_keys_.end())
    return Error(Code::kUnavailable, "this server does not have the cluster's recovery key yet: try again");
  STEPPE_TRY(const schema::RootKeySecrets* secrets, secrets_of(key.id));
  RootKey changed = key;
  const Secret clear(secrets->SerializeAsString());
  STEPPE_TRY(*changed.record.mutable_secrets(),
             cipher::encrypt(recovery->second, rng_, clear.reveal(), root_key_place(key.id)));
  changed.record.set_recovery_key(current);
  STEPPE_TRY(*changed.record.mutable_public_key(), public_key_of(Secret(secrets->signing())));
  return with_state(changed, key.record.state());
}

}  // namespace steppe::server
