#include "agent/server/access/recovery_tokens.h"

#include "agent/endpoint/identity.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr Duration kOwnRootKeyComesWithin = std::chrono::seconds(30);

io::Task<endpoint::Outcome<>> store_admin_token(Core& core, const schema::ACLToken& token) {
  ItemBatch batch;
  STEPPE_CO_TRY_VOID(put_admin_token(*core.keyring, core.store.snapshot(), token, batch));
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return endpoint::Outcome<>();
}

}  // namespace

schema::ACLToken admin_token_of(std::string name, const Secret& secret, WallTime now) {
  schema::ACLToken token;
  token.set_name(std::move(name));
  token.set_type("management");
  token.set_global(true);
  token.set_create_time(now.unix_ns);
  token.set_secret_id(secret.reveal());
  token.set_digest(endpoint::token_digest(token.secret_id()));
  token.set_accessor_id(derived_accessor(token.digest()));
  return token;
}

Result<> put_admin_token(Keyring& keyring, const state::Snapshot& state, const schema::ACLToken& token,
                         ItemBatch& batch) {
  STEPPE_TRY_VOID(put_token(keyring, batch, token, token.secret_id()));
  if (!state.item(tables::kAclBootstrap, kBootstrapRow)) batch.put(tables::kAclBootstrap, kBootstrapRow, {});
  return {};
}

io::Task<endpoint::Outcome<schema::ACLToken>> create_admin_token(Core& core, std::string name) {
  schema::ACLToken token = admin_token_of(std::move(name), Secret(Uuid::random(core.rng).text()), core.loop.wall());
  STEPPE_CO_TRY_VOID(co_await store_admin_token(core, token));
  co_return token;
}

std::optional<schema::ACLToken> token_to_keep(Core& core, std::string_view accessor) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto item = snapshot.item(tables::kAclTokens, accessor);
  if (accessor.empty() || !item) return std::nullopt;

  auto token = tables::kAclTokens.decode_or_blank(*item);
  const Result<Keyring::Opened> opened = core.keyring->open_item(tables::kAclTokens, *item);
  if (!opened.ok() || token.type() != "management") return std::nullopt;

  token.set_secret_id(opened->secret.reveal());
  return token;
}

io::Task<void> keep_token(Core& core, schema::ACLToken token) {
  const MonoTime limit = core.loop.now() + kOwnRootKeyComesWithin;
  while (!token_by_digest(core.store.snapshot(), token.digest())) {
    const endpoint::Outcome<> stored = co_await store_admin_token(core, token);
    if (stored.ok()) co_return;

    const Result<> paused = co_await io::sleep_for(core.loop, std::chrono::milliseconds(100), {});
    if (paused.ok() && core.leader && core.loop.now() < limit) continue;
    core.log.warn("the restore has ended its own token: run `steppe cluster admin-token` on a server",
                  {{"error", stored.error()}});
    co_return;
  }
}

}  // namespace steppe::server
