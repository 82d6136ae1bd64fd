#include "agent/server/keyring/keyring_endpoint.h"

#include <format>

#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/keyring/workload_identity.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::rpc_error;

namespace {

void show(const RootKey& key, schema::RootKeyMeta& out) {
  out.set_key_id(key.id);
  out.set_algorithm("aes256-gcm");
  out.set_create_time(key.record.create_time());
  out.set_create_index(key.create_index);
  out.set_modify_index(key.modify_index);
  out.set_state(key.record.state());
  out.set_publish_time(key.record.publish_time());
}

}  // namespace

io::Task<Outcome<>> KeyringEndpoint::list(const schema::EmptyRequest& request, const Call& call,
                                          schema::KeyringListReply& reply) {
  const auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys.push_back(state::WatchKey::item(tables::kRootKeys, {}));
    reply.clear_keys();
    for (const RootKey& key : core_.keyring->root_keys()) show(key, *reply.add_keys());
    return snapshot.item_index(tables::kRootKeys);
  };
  return answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> KeyringEndpoint::rotate(const schema::KeyringRotateRequest& request, const Call&,
                                            schema::KeyringRotateReply& reply) {
  if (!request.algo().empty() && request.algo() != "aes256-gcm")
    co_return endpoint::bad_request(std::format("algorithm \"{}\" is not known: aes256-gcm", request.algo()));
  const WallTime now = core_.loop.wall();
  const bool later = request.publish_time() > now.unix_ns;
  if (later && request.full()) co_return rpc_error("keyring cannot be prepublished and full rotated at the same time");
  Keyring& ring = *core_.keyring;
  STEPPE_CO_TRY(const schema::ItemWrite next,
                ring.new_root_key(ring.recovery_key(), later ? root_key::kPrepublished : root_key::kActive, now,
                                  later ? request.publish_time() : 0));
  ItemBatch batch;
  batch.add(next);
  const std::optional<RootKey> before = ring.active();
  if (!later && before)
    batch.add(Keyring::with_state(*before, request.full() ? root_key::kRekeying : root_key::kInactive));
  for (const RootKey& key : ring.root_keys()) {
    // One that nobody here can open would stay rekeying for good.
    const bool readable = ring.has(key.record.recovery_key());
    if (request.full() && key.record.state() == root_key::kInactive && readable && ring.in_use(key.id))
      batch.add(Keyring::with_state(key, root_key::kRekeying));
  }
  STEPPE_CO_TRY(const uint64_t index, co_await batch.commit(core_));
  for (const RootKey& key : ring.root_keys()) {
    if (key.id == next.id()) show(key, *reply.mutable_key());
  }
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> KeyringEndpoint::remove(const schema::KeyringDeleteRequest& request, const Call&,
                                            schema::GenericReply& reply) {
  if (request.key_id().empty()) co_return rpc_error("root key ID is required");
  std::optional<RootKey> found;
  for (RootKey& key : core_.keyring->root_keys()) {
    if (key.id == request.key_id()) found = std::move(key);
  }
  if (!found) co_return rpc_error("root key not found");
  if (found->record.state() == root_key::kActive)
    co_return rpc_error("active root key cannot be deleted - call rotate first");
  const bool has_signed = found->record.state() != root_key::kPrepublished;
  const uint64_t signed_until =
      found->record.withdrawn_index() != 0 ? found->record.withdrawn_index() : found->modify_index;
  const bool in_use =
      core_.keyring->in_use(found->id) || (has_signed && workloads_signed_before(core_.store.snapshot(), signed_until));
  if (!request.force() && in_use) co_return rpc_error("root key in use, cannot delete");
  ItemBatch batch;
  batch.erase(tables::kRootKeys, found->id).if_index(found->modify_index);
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> KeyringEndpoint::introduce(const schema::ClientIntroductionRequest& request, const Call&,
                                               schema::ClientIntroductionReply& reply) {
  if (request.ttl() < 0) co_return endpoint::bad_request("TTL must not be negative");
  STEPPE_CO_TRY(*reply.mutable_jwt(),
                introduction_token(core_, request.node_name(), request.node_pool(), Duration(request.ttl())));
  co_return Outcome<>();
}

void KeyringEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kKeyringList>(&KeyringEndpoint::list);
  methods.add_with_retries<Method::kKeyringRotate>(&KeyringEndpoint::rotate);
  methods.add_with_retries<Method::kKeyringDelete>(&KeyringEndpoint::remove);
  methods.add<Method::kACLCreateClientIntroductionToken>(&KeyringEndpoint::introduce);
}

}  // namespace steppe::server
