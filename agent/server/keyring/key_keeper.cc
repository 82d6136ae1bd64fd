#include "agent/server/keyring/key_keeper.h"

#include <algorithm>
#include <format>
#include <utility>

#include "agent/lib/cipher/cipher.h"
#include "agent/schema/cluster.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/published_keys.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "agent/state/tables/tables.h"
#include "init/frame/frame.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::rpc_error;

namespace {

constexpr const char* kFile = "keyring";
constexpr uint16_t kVersion = 1;
constexpr uint16_t kTag = 1;
constexpr Duration kAskAgain = std::chrono::seconds(1);
constexpr Duration kAnswer = std::chrono::seconds(5);
constexpr Duration kRootKeyLasts = std::chrono::days(30);

schema::RecoveryKey shown(const std::string& id, const Secret& key) {
  schema::RecoveryKey out;
  out.set_id(id);
  out.set_key(key.reveal());
  return out;
}

}  // namespace

io::Task<Result<std::vector<Secret>>> read_recovery_keys(io::Directory& directory) {
  std::vector<Secret> out;
  auto bytes = co_await io::read_file(directory, kFile, Bytes::mib(1));
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) co_return out;
  if (!bytes.ok()) co_return std::move(bytes).error().wrap("the cluster's recovery keys");
  const auto frame = frame::decode(as_bytes(*bytes), frame::kKeyring, kVersion);
  schema::KeyringFile file;
  if (!frame.ok() && frame.error().code() == Code::kUnsupported)
    co_return Error(Code::kUnsupported, "the server's file \"keyring\" was written by a newer version: start that one");
  if (!frame.ok() || !file.ParseFromString(std::string(frame->text(kTag)))) {
    co_return Error(
        Code::kCorrupt,
        "the server's file \"keyring\" is damaged: move it away. Other servers give this one its keys again; without "
        "any, run `operator root keyring recover` with the recovery key");
  }
  for (const schema::RecoveryKey& key : file.keys()) out.emplace_back(key.key());
  co_return out;
}

io::Task<Result<>> write_recovery_keys(io::Directory& directory, std::map<std::string, Secret> keys) {
  schema::KeyringFile file;
  for (const auto& [id, key] : keys) *file.add_keys() = shown(id, key);

  std::string bytes = frame::Builder(frame::kKeyring, kVersion).text(kTag, file.SerializeAsString()).finish();
  co_return (co_await io::replace_file(directory, kFile, std::move(bytes))).wrap("keep a recovery key");
}

io::Task<Result<>> KeyKeeper::read() {
  STEPPE_CO_TRY(const std::vector<Secret> keys, co_await read_recovery_keys(parts_.directory));
  for (const Secret& key : keys) {
    STEPPE_CO_TRY_VOID(ring_.learn(key));
  }
  co_return Result<>();
}

// On disk first: what a key encrypted may be in the log by the time that this returns.
io::Task<Result<>> KeyKeeper::keep(Secret key) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take());
  STEPPE_CO_TRY(const std::string id, cipher::fingerprint(key));
  if (ring_.has(id)) co_return Result<>();
  std::map<std::string, Secret> all = ring_.recovery_keys();
  all.emplace(id, key);
  STEPPE_CO_TRY_VOID(co_await write_recovery_keys(parts_.directory, std::move(all)));
  STEPPE_CO_TRY_VOID(ring_.learn(key));
  co_return Result<>();
}

io::Task<void> KeyKeeper::fetch_missing(std::stop_token stop) {
  std::string told;
  while (!stop.stop_requested()) {
    for (const std::string& id : ring_.missing()) {
      schema::KeyringFetchRequest request;
      request.set_id(id);
      for (const connections::ConnectionPtr& there : parts_.conn_pool.servers()) {
        if (there->peer.card.server_id.empty() || ring_.has(id)) continue;
        auto reply = co_await there->caller->call<Method::kServerFetchKeyring>(
            request, {.home = &parts_.loop, .deadline = io::Deadline::in(parts_.loop, kAnswer, stop)});
        if (!reply.ok()) continue;
        for (const schema::RecoveryKey& key : (*reply)->keys()) {
          if (key.id() != id) continue;
          Result<> kept = co_await keep(Secret(key.key()));
          if (!kept.ok()) parts_.logger.warn("a recovery key is not kept", {{"error", kept.error()}});
        }
      }
      if (!ring_.has(id) && std::exchange(told, id) != id)
        parts_.logger.info("this server asks the others for the cluster's recovery key", {{"id", id}});
    }
    (void)co_await io::sleep_for(parts_.loop, kAskAgain, stop);
  }
}

io::Task<size_t> KeyKeeper::give_to_others(Secret key) {
  schema::KeyringKeepRequest request;
  request.set_key(key.reveal());
  size_t have = 0;
  const std::vector<ServerInfo> servers = parts_.core.servers;
  for (const ServerInfo& server : servers) {
    const connections::ConnectionPtr there = parts_.conn_pool.server(server.id);
    if (there == nullptr) continue;
    auto kept = co_await there->caller->call<Method::kServerKeepKeyring>(
        request, {.home = &parts_.loop, .deadline = io::Deadline::in(parts_.loop, kAnswer)});
    if (kept.ok()) ++have;
  }
  co_return have;
}

io::Task<Outcome<>> KeyKeeper::write(std::vector<schema::ItemWrite> writes) {
  ItemBatch batch;
  for (schema::ItemWrite& one : writes) batch.add(std::move(one));
  STEPPE_CO_TRY_VOID(co_await batch.commit(parts_.core, Proposer::Patience::kWait));
  co_return Outcome<>();
}

// One that most servers have. What was drawn is offered again: a leader that tries more than once leaves one key, not many.
io::Task<Result<Secret>> KeyKeeper::shared_key() {
  if (drawn_.empty()) drawn_ = cipher::random_key(parts_.rng);
  STEPPE_CO_TRY_VOID(co_await keep(drawn_));
  const size_t have = 1 + co_await give_to_others(drawn_);
  if (have <= parts_.core.servers.size() / 2)
    co_return Error(Code::kUnavailable, "too few servers have the cluster's recovery key yet");
  co_return drawn_;
}

io::Task<Outcome<>> KeyKeeper::found_keyring() {
  const auto key = co_await shared_key();
  if (!key.ok()) co_return Outcome<>();  // asked again soon
  const state::Snapshot snapshot = parts_.core.store.snapshot();
  schema::ClusterRecord cluster;
  if (!tables::kClusterRecord.read(snapshot, "cluster", cluster) || !cluster.recovery_key().empty())
    co_return Outcome<>();
  STEPPE_CO_TRY(const std::string id, cipher::fingerprint(*key));
  cluster.set_recovery_key(id);
  schema::ItemWrite named = tables::kClusterRecord.put("cluster", cluster);
  named.set_expected_index(tables::kClusterRecord.row_index(snapshot, "cluster"));
  std::vector<schema::ItemWrite> writes{std::move(named)};
  if (!ring_.active()) {
    STEPPE_CO_TRY(schema::ItemWrite first, ring_.new_root_key(id, root_key::kActive, parts_.loop.wall()));
    if (parts_.core.settings.rsa_for_new_cluster) first = Keyring::with_rsa_by_default(std::move(first));
    writes.push_back(std::move(first));
  }
  co_return co_await write(std::move(writes));
}

io::Task<Outcome<>> KeyKeeper::replace_root_key(std::vector<schema::ItemWrite> before) {
  STEPPE_CO_TRY(schema::ItemWrite next,
                ring_.new_root_key(ring_.recovery_key(), root_key::kActive, parts_.loop.wall()));
  before.push_back(std::move(next));
  co_return co_await write(std::move(before));
}

static bool has_rsa_half(const std::vector<RootKey>& keys) {
  return std::ranges::any_of(keys, [](const RootKey& key) { return !key.record.rsa_modulus().empty(); });
}

io::Task<Outcome<>> KeyKeeper::add_rsa_half(RootKey key) {
  // An earlier key has one, so this key was made after the change to RS256.
  if (!key.record.has_signs_eddsa() && has_rsa_half(ring_.root_keys())) key.record.set_signs_eddsa(false);

  STEPPE_CO_TRY(RsaPair pair, co_await io::run_blocking(parts_.loop, make_rsa_pair));
  STEPPE_CO_TRY(schema::ItemWrite row, ring_.with_rsa_half(key, std::move(pair.modulus), pair.private_key));
  std::vector<schema::ItemWrite> writes{std::move(row)};
  co_return co_await write(std::move(writes));
}

io::Task<Outcome<>> KeyKeeper::note_eddsa(RootKey key) {
  key.record.set_signs_eddsa(true);
  std::vector<schema::ItemWrite> writes{Keyring::with_state(key, key.record.state())};
  co_return co_await write(std::move(writes));
}

io::Task<Outcome<>> KeyKeeper::withdraw_unused_key() {
  if (parts_.loop.now() < next_withdrawal_) co_return Outcome<>();

  auto row = next_withdrawal(ring_.root_keys(), parts_.core.store.snapshot(), parts_.loop.wall());
  if (!row) {
    next_withdrawal_ = parts_.loop.now() + std::chrono::hours(1);
    co_return Outcome<>();
  }
  std::vector<schema::ItemWrite> writes{*std::move(row)};
  co_return co_await write(std::move(writes));
}

// Rows that `old` sealed, one command each: whoever writes such a row meanwhile wins.
io::Task<Outcome<>> KeyKeeper::seal_anew(const RootKey& old) {
  for (const std::string_view kind : sealed_kinds()) {
    std::vector<std::string> ids;
    parts_.core.store.snapshot().each_item(kind, {}, state::Order::kForward, [&](const state::ItemView& item) {
      if (is_sealed_by(item, old.id)) ids.emplace_back(item.id());
      return true;
    });
    for (const std::string& id : ids) {
      const state::Snapshot snapshot = parts_.core.store.snapshot();
      const auto item = snapshot.item(kind, id);
      if (!item) continue;
      STEPPE_CO_TRY(Keyring::Opened opened, ring_.open_item(kind, *item));
      STEPPE_CO_TRY(schema::ItemWrite again,
                    ring_.seal_item(kind, id, std::move(opened.shown), opened.secret.reveal()));
      again.set_expected_index(item->modify_index());
      std::vector<schema::ItemWrite> one{std::move(again)};
      auto done = co_await write(std::move(one));
      if (!done.ok() && !parts_.core.leader) co_return done;
    }
  }
  if (ring_.in_use(old.id)) co_return Outcome<>();  // the next round finds the rest
  std::vector<schema::ItemWrite> rests{Keyring::with_state(old, root_key::kInactive)};
  co_return co_await write(std::move(rests));
}

io::Task<Outcome<>> KeyKeeper::tend() {
  const std::string recovery = ring_.recovery_key();
  if (recovery.empty()) co_return co_await found_keyring();
  drawn_ = Secret();
  if (!ring_.has(recovery)) co_return Outcome<>();
  const int64_t now = parts_.loop.wall().unix_ns;
  const std::vector<RootKey> keys = ring_.root_keys();
  const std::optional<RootKey> active = ring_.active();
  // Before all else: tasks wait for it.
  for (const RootKey& key : keys) {
    const bool signs = key.record.state() == root_key::kActive || key.record.state() == root_key::kPrepublished;
    if (signs && (parts_.core.settings.rsa_identities || key.record.rsa_by_default()) &&
        key.record.rsa_modulus().empty() && ring_.has(key.record.recovery_key())) {
      co_return co_await add_rsa_half(key);
    }
    if (signs && !key.record.signs_eddsa() && has_rsa_half(keys) && !signs_by_rsa(parts_.core))
      co_return co_await note_eddsa(key);
  }
  for (const RootKey& key : keys) {
    const schema::RootKeyRecord& record = key.record;
    if (record.state() == root_key::kPrepublished && record.publish_time() <= now) {
      std::vector<schema::ItemWrite> writes{Keyring::with_state(key, root_key::kActive)};
      if (active) writes.push_back(Keyring::with_state(*active, root_key::kInactive));
      co_return co_await write(std::move(writes));
    }
    if (record.state() == root_key::kRekeying) co_return co_await seal_anew(key);
    if ((record.recovery_key() != recovery || record.public_key().empty()) && ring_.has(record.recovery_key())) {
      STEPPE_CO_TRY(schema::ItemWrite ours, ring_.encrypt_anew(key));
      std::vector<schema::ItemWrite> writes{std::move(ours)};
      co_return co_await write(std::move(writes));
    }
  }
  if (!active) co_return co_await replace_root_key({});
  // One that came with another cluster's state, and that nobody here can open, encrypts nothing new.
  const bool foreign = !ring_.has(active->record.recovery_key());
  const bool old = now - active->record.create_time() >= Duration(kRootKeyLasts).count();
  if (!foreign && !old) co_return co_await withdraw_unused_key();
  std::vector<schema::ItemWrite> writes{Keyring::with_state(*active, root_key::kInactive)};
  co_return co_await replace_root_key(std::move(writes));
}

io::Task<Outcome<>> KeyKeeper::answer_fetch(const schema::KeyringFetchRequest& request, const Call&,
                                            schema::KeyringFetchReply& reply) {
  for (const auto& [id, key] : ring_.recovery_keys()) {
    if (request.id().empty() || request.id() == id) *reply.add_keys() = shown(id, key);
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> KeyKeeper::answer_keep(const schema::KeyringKeepRequest& request, const Call&,
                                           schema::GenericReply&) {
  if (request.key().size() != cipher::kKeyBytes) co_return endpoint::bad_request("no recovery key");
  STEPPE_CO_TRY_VOID(co_await keep(Secret(request.key())));
  co_return Outcome<>();
}

// For one that the state names and nobody has.
io::Task<Outcome<>> KeyKeeper::answer_recover(const schema::KeyringKeepRequest& request, const Call&,
                                              schema::GenericReply&) {
  const Secret key(request.key());
  if (key.reveal().size() != cipher::kKeyBytes) {
    co_return endpoint::bad_request(std::format(
        "a recovery key is {} bytes in base64, as `operator root keyring recovery-key` prints it", cipher::kKeyBytes));
  }
  STEPPE_CO_TRY(const std::string id, cipher::fingerprint(key));
  const std::vector<std::string> missing = ring_.missing();
  if (!std::ranges::contains(missing, id)) {
    if (ring_.has(id) && missing.empty()) co_return Outcome<>();
    co_return endpoint::bad_request(
        missing.empty() ? "the servers have all recovery keys that the cluster's state needs"
                        : std::format("that is key {}; the cluster's state needs {}", id, missing.front()));
  }
  STEPPE_CO_TRY_VOID(co_await keep(key));
  parts_.logger.info("a recovery key was restored: encrypted data is readable again", {{"id", id}});
  co_return Outcome<>();
}

void KeyKeeper::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(parts_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return (this->*member)(request, call, reply);
    });
  };
  add.operator()<Method::kServerFetchKeyring>(&KeyKeeper::answer_fetch);
  add.operator()<Method::kServerKeepKeyring>(&KeyKeeper::answer_keep);
  add.operator()<Method::kKeyringRecover>(&KeyKeeper::answer_recover);
}

}  // namespace steppe::server
