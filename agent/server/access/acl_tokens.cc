#include <algorithm>
#include <format>

#include "agent/acl/auth_method.h"
#include "agent/server/access/acl_methods.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;

namespace {

constexpr Duration kKeysComeWithin = std::chrono::seconds(5);
constexpr Duration kLookForKeys = std::chrono::milliseconds(50);

std::vector<std::string> check_token_kind(const schema::ACLToken& token) {
  std::vector<std::string> faults;
  const bool linked = !token.policies().empty() || !token.roles().empty();
  if (token.name().size() > kLongestAclText) faults.emplace_back("token name too long");
  if (token.type() == "client") {
    if (!linked) faults.emplace_back("client token missing policies or roles");
  } else if (token.type() != "management") {
    faults.emplace_back("token type must be client or management");
  } else if (linked) {
    faults.emplace_back("management token cannot be associated with policies or roles");
  }
  return faults;
}

// Of a new token, which names a time, a duration or neither.
void set_token_end(schema::ACLToken& token, Duration life, const acl::Settings& rule,
                   std::vector<std::string>& faults) {
  token.set_expiration_ttl(life == Duration::zero() ? "" : acl::duration_json(life));
  if (life < Duration::zero()) {
    faults.push_back(std::format("token expiration TTL '{}' should not be negative", format_duration(life)));
    return;
  }
  if (token.expiration_time() == 0 && life == Duration::zero()) return;
  if (token.expiration_time() != 0)
    life = Duration(std::max<int64_t>(token.expiration_time(), 0) - token.create_time());
  const auto beyond = [&](std::string_view side, Duration bound) {
    faults.push_back(std::format("expiration time cannot be {} than {} in the future (was {})", side,
                                 format_duration(bound), format_duration(life)));
  };
  if (life < Duration::zero()) faults.emplace_back("expiration time cannot be before create time");
  else if (life > rule.longest_life) beyond("more", rule.longest_life);
  else if (life < rule.shortest_life) beyond("less", rule.shortest_life);
  else token.set_expiration_time(token.create_time() + std::min(life.count(), INT64_MAX - token.create_time()));
}

// An update changes name, type, policies and roles; the rest may be left out, or sent as it is.
void keep_token_facts(schema::ACLToken& token, Duration life, const schema::ACLToken& before,
                      std::vector<std::string>& faults) {
  if (token.global() != before.global()) faults.emplace_back("cannot toggle global mode");
  if (life != Duration::zero() && acl::duration_json(life) != before.expiration_ttl())
    faults.emplace_back("cannot update expiration TTL");
  if (token.expiration_time() != 0 && token.expiration_time() != before.expiration_time())
    faults.emplace_back("cannot update expiration time");
  token.set_create_time(before.create_time());
  token.set_expiration_time(before.expiration_time());
  token.set_expiration_ttl(before.expiration_ttl());
}

// Each once, with both id and name.
Outcome<> link_roles(const state::Snapshot& snapshot, schema::ACLToken& token) {
  google::protobuf::RepeatedPtrField<schema::ACLLink> asked;
  asked.Swap(token.mutable_roles());
  for (const schema::ACLLink& link : asked) {
    const bool by_name = link.id().empty();
    const auto role = by_name ? role_by_name(snapshot, link.name()) : tables::kAclRoles.find(snapshot, link.id());
    if (!role) return bad_request("cannot find role " + (by_name ? link.name() : link.id()));
    if (std::ranges::contains(token.roles(), role->id(), &schema::ACLLink::id)) continue;
    schema::ACLLink& kept = *token.add_roles();
    kept.set_id(role->id());
    kept.set_name(role->name());
  }
  return {};
}

}  // namespace

// A new cluster makes its keys in its first moments.
AclMethods::Done AclMethods::wait_for_keys(io::Deadline deadline) {
  const MonoTime until = std::min(deadline.at, core_.loop.now() + kKeysComeWithin);
  while (!core_.keyring->active() && core_.loop.now() < until)
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kLookForKeys, deadline.stop));
  co_return Outcome<>();
}

AclMethods::Done AclMethods::store_token(schema::ACLToken token, ItemBatch batch, Reply& reply) {
  const bool drawn = token.secret_id().empty();
  if (drawn) token.set_secret_id(Uuid::random(core_.rng).text());
  token.set_digest(endpoint::token_digest(token.secret_id()));
  if (token.accessor_id().empty())
    token.set_accessor_id(drawn ? derived_accessor(token.digest()) : Uuid::random(core_.rng).text());
  const bool is_new = token.modify_index() == 0;
  if (is_new && token_by_digest(core_.store.snapshot(), token.digest()))
    co_return bad_request("another token has this secret");
  const int row = batch.size();
  STEPPE_CO_TRY_VOID(put_token(*core_.keyring, batch, token, token.secret_id()));
  // An update must not bring back a token that was deleted meanwhile.
  batch.write(row).set_expected_index(token.modify_index());
  if (is_new && row + 1 < batch.size()) batch.write(row + 1).set_expected_index(0);
  STEPPE_CO_TRY_VOID(co_await commit(std::move(batch), reply));
  token.set_modify_index(reply.meta().index());
  if (is_new) token.set_create_index(token.modify_index());
  token.clear_digest();
  *reply.mutable_token() = std::move(token);
  co_return Outcome<>();
}

// 0: nobody asks for a reset.
io::Task<uint64_t> AclMethods::asked_reset_index() {
  const acl::Settings& settings = core_.settings.acl;
  if (settings.reset_file.empty()) co_return settings.reset_index;
  auto read_file = [path = settings.reset_file] { return io::read_path(path, Bytes::kib(1)).value_or(""); };
  const std::string text = co_await io::run_blocking(core_.loop, std::move(read_file));
  co_return std::max(parse_uint(trim(text)).value_or(0), settings.reset_index);
}

AclMethods::Done AclMethods::bootstrap(const schema::ACLTokenRequest& request, const Call& call, Reply& reply) {
  const uint64_t asked = co_await asked_reset_index();
  STEPPE_CO_TRY_VOID(co_await wait_for_keys(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto done = snapshot.item(tables::kAclBootstrap, kBootstrapRow);
  const uint64_t done_at = done ? done->modify_index() : 0;
  // A restore brings back a row whose index may have been used, and may still stand in the file.
  const uint64_t reset_index = std::max(done_at, snapshot.restored_index());
  if (done && asked == 0)
    co_return bad_request(std::format("ACL bootstrap already done (reset index: {})", reset_index));
  if (done && asked != reset_index)
    co_return bad_request(
        std::format("Invalid bootstrap reset index (specified {}, reset index: {})", asked, reset_index));
  const std::string& secret = request.bootstrap_secret();
  if (!secret.empty() && !Uuid::parse(secret).ok()) co_return bad_request("invalid acl token");
  if (const Secret& first = core_.settings.acl.first_token;
      !done && asked == 0 && !first.empty() && !equal_in_constant_time(secret, first.reveal()))
    co_return bad_request("ACL bootstrap is reserved for the creator of this cluster (reset index: 1)");
  schema::ACLToken token;
  token.set_secret_id(secret);
  token.set_name("Bootstrap Token");
  token.set_type("management");
  token.set_global(true);
  token.set_create_time(core_.loop.wall().unix_ns);
  ItemBatch batch;
  batch.put(tables::kAclBootstrap, kBootstrapRow, {}).if_index(done_at);
  co_return co_await store_token(std::move(token), std::move(batch), reply);
}

AclMethods::Done AclMethods::upsert_token(const schema::ACLTokenRequest& request, const Call& call, Reply& reply) {
  schema::ACLToken token = request.token();
  if (!request.id().empty() && token.accessor_id() != request.id())
    co_return bad_request("ACL token accessor does not match request path");
  STEPPE_CO_TRY(const Duration life, acl::read_duration(token.expiration_ttl()).wrap("ExpirationTTL"));
  std::vector<std::string> faults = check_token_kind(token);
  std::optional<io::Permits::Held> turn;  // Two management tokens must not both count on the other one.
  if (!token.accessor_id().empty()) {
    STEPPE_CO_TRY(io::Permits::Held held, co_await naming_.take(call.deadline()));
    turn.emplace(std::move(held));
  }

  const state::Snapshot snapshot = core_.store.snapshot();
  schema::Harms harms;
  if (const auto item = snapshot.item(tables::kAclTokens, token.accessor_id())) {
    const schema::ACLToken old = tables::kAclTokens.decode_or_blank(*item);
    if (token.type() != "management") harms = harms_without_token(snapshot, old);
    keep_token_facts(token, life, old, faults);
    STEPPE_CO_TRY(const Keyring::Opened opened, core_.keyring->open_item(tables::kAclTokens, *item));
    token.set_secret_id(opened.secret.reveal());
    token.set_create_index(item->create_index());
    token.set_modify_index(item->modify_index());
  } else {
    // A client token may be brought along from another cluster, with both of its ids. One that was read here and is sent
    // back to its path is an update, which must not undo a deletion.
    const bool update = !request.id().empty() && token.create_index() != 0;
    const bool brought = !update && token.type() == "client" && Uuid::parse(token.accessor_id()).ok() &&
                         Uuid::parse(token.secret_id()).ok();
    if (!token.accessor_id().empty() && !brought) co_return bad_request("cannot find token " + token.accessor_id());
    if (!brought) token.clear_secret_id();
    token.clear_modify_index();
    token.set_create_time(core_.loop.wall().unix_ns);
    set_token_end(token, life, core_.settings.acl, faults);
  }
  STEPPE_CO_TRY_VOID(refuse_faults("token", faults));
  STEPPE_CO_TRY_VOID(link_roles(snapshot, token));
  STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms));
  co_return co_await store_token(std::move(token), {}, reply);
}

}  // namespace steppe::server
