// A one-time token hands a token on through a place that is not secret for long, such as a link. A token has one at most.
#include "agent/endpoint/denial.h"
#include "agent/server/access/acl_methods.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

constexpr Duration kOneTimeLasts = std::chrono::minutes(10);

void erase_one_time(ItemBatch& batch, const state::ItemView& item, const std::string& accessor) {
  batch.erase(tables::kOneTimeTokens, item.id()).if_index(item.modify_index());
  batch.erase(tables::kOneTimeOwners, accessor);
}

}  // namespace

AclMethods::Done AclMethods::make_one_time(const schema::ACLOneTimeRequest& /*request*/, const Call& call,
                                           Reply& reply) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await naming_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  // Tasks and callers without a token have no row.
  const auto token = tables::kAclTokens.find(snapshot, call.identity().accessor());
  if (!token) co_return endpoint::denied_because(call.identity(), "only an ACL token can make a one-time token");
  schema::ACLOneTimeToken made;
  made.set_accessor_id(token->accessor_id());
  made.set_expires_at(core_.loop.wall().unix_ns + kOneTimeLasts.count());
  made.set_token_digest(token->digest());
  const std::string secret = Uuid::random(core_.rng).text();
  const std::string digest = endpoint::token_digest(secret);
  ItemBatch batch;
  if (const auto earlier = snapshot.item(tables::kOneTimeOwners, made.accessor_id()))
    batch.erase(tables::kOneTimeTokens, earlier->value());
  batch.put(tables::kOneTimeTokens, digest, made);
  batch.put(tables::kOneTimeOwners, made.accessor_id(), digest);
  STEPPE_CO_TRY_VOID(co_await commit(std::move(batch), reply));
  made.clear_token_digest();
  made.set_secret_id(secret);
  made.set_create_index(reply.meta().index());
  made.set_modify_index(reply.meta().index());
  *reply.mutable_once()->mutable_made() = std::move(made);
  reply.mutable_once()->set_index(reply.meta().index());
  co_return Outcome<>();
}

AclMethods::Done AclMethods::exchange_one_time(const schema::ACLOneTimeRequest& request, const Call& call,
                                               Reply& reply) {
  if (request.secret_id().empty()) co_return endpoint::bad_request("missing OneTimeSecretID");
  const std::string digest = endpoint::token_digest(request.secret_id());
  // Anybody may ask: a guess does not get in line with those who write.
  if (!core_.store.snapshot().item(tables::kOneTimeTokens, digest)) co_return endpoint::permission_denied();
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await naming_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto item = snapshot.item(tables::kOneTimeTokens, digest);
  // One that came back with a snapshot may have been used since that was taken.
  if (!item || item->modify_index() <= snapshot.restored_index()) co_return endpoint::permission_denied();
  const auto once = tables::kOneTimeTokens.decode_or_blank(*item);
  const auto row = snapshot.item(tables::kAclTokens, once.accessor_id());
  const int64_t now = core_.loop.wall().unix_ns;
  if (!row || now >= once.expires_at()) co_return endpoint::permission_denied();
  auto token = tables::kAclTokens.decode_or_blank(*row);
  const bool expired = token.expiration_time() != 0 && now >= token.expiration_time();
  if (expired || token.digest() != once.token_digest()) co_return endpoint::permission_denied();
  STEPPE_CO_TRY(const Keyring::Opened opened, core_.keyring->open_item(tables::kAclTokens, *row));
  ItemBatch batch;
  erase_one_time(batch, *item, once.accessor_id());
  STEPPE_CO_TRY_VOID(co_await commit(std::move(batch), reply));
  token.set_secret_id(opened.secret.reveal());
  show_role_links(snapshot, token);
  *reply.mutable_once()->mutable_token() = std::move(token);
  reply.mutable_once()->set_index(reply.meta().index());
  co_return Outcome<>();
}

}  // namespace steppe::server
