#include "agent/server/enrollment/join_tokens.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/identity.h"
#include "agent/lib/cipher/cipher.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/nodes/node_pool_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/machine/join_token.h"
#include "init/machine/machine_config.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using machine::JoinToken;

constexpr Duration kLongestTokenTtl = std::chrono::days(365);
constexpr size_t kLongestMemberName = 256;
constexpr size_t kMostJoinTokens = 10'000;
constexpr size_t kLongestTokenDescription = 256;

// A server's token is as strong as a management token. By default it serves to make one server three, at once. One
// that never expires is for diskless machines, which join at each start.
void limit_server_token(schema::JoinTokenRequest& request) {
  if (request.role() != machine::kServerRole) return;
  if (request.ttl().empty()) request.set_ttl("1h");
  if (request.max_uses() == 0 && request.ttl() != "never") request.set_max_uses(2);
}

Outcome<int64_t> token_expiry(const std::string& ttl, WallTime now) {
  if (ttl == "never") return 0;

  const Result<Duration> life = parse_duration(ttl.empty() ? "24h" : ttl);
  if (!life.ok() || *life < std::chrono::seconds(1) || *life > kLongestTokenTtl)
    return endpoint::bad_request("a token's TTL is a duration from 1s to 8760h (write days as hours), or \"never\"");
  return (now + *life).unix_ns;
}

Outcome<JoinToken> new_join_token(Core& core, const schema::JoinTokenRequest& request) {
  STEPPE_TRY_VOID(check_agent_role(request.role()));
  STEPPE_TRY_VOID(check_member_name(request.name()));
  STEPPE_TRY_VOID(check_member_pool(request.node_pool()));
  if (request.edge() && request.role() == machine::kServerRole)
    return endpoint::bad_request("an edge token is for clients: servers have to stay connected");
  if (request.max_uses() < 0)
    return endpoint::bad_request("MaxUses: expected a number from 1 up, or 0 for the default");

  STEPPE_TRY(const enrollment::Authority authority, open_cluster_authority(core));
  if (static_cast<size_t>(request.addresses_size()) > JoinToken::kMostAddresses)
    return endpoint::bad_request("a token names at most 8 addresses");

  JoinToken token{.role = request.role()};
  STEPPE_TRY(token.pin, enrollment::root_pin(authority.shown.certificate()));
  token.id = hex(as_bytes(cipher::random_key(core.rng, JoinToken::kIdBytes).reveal()));
  token.secret = cipher::random_key(core.rng, JoinToken::kSecretBytes);

  const schema::ClusterServers servers = server_addresses(core);
  const auto& usual = request.edge() && !servers.public_http().empty() ? servers.public_http() : servers.http();
  for (const std::string& address : request.addresses().empty() ? usual : request.addresses()) {
    STEPPE_TRY_VOID(machine::check_server(address).wrap("a token's address"));
    if (token.addresses.size() < JoinToken::kMostAddresses) token.addresses.push_back(address);
  }
  if (token.addresses.empty()) return endpoint::rpc_error("no server has advertised its API yet");
  return token;
}

io::Task<Outcome<uint64_t>> store_join_token(Core& core, schema::JoinTokenRecord record) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  const state::Snapshot snapshot = core.store.snapshot();
  const bool counted = core.join_tokens.index == snapshot.item_index(tables::kJoinTokens);
  size_t count = counted ? core.join_tokens.count : join_tokens(snapshot).size();

  ItemBatch batch;
  if (count >= kMostJoinTokens) {
    erase_expired_tokens(snapshot, core.loop.wall(), batch);
    if (batch.empty()) co_return endpoint::too_many("there are 10,000 join tokens: revoke some");
    count -= static_cast<size_t>(batch.size());
  }

  batch.put(tables::kJoinTokens, record.id(), record).if_index(0);
  STEPPE_CO_TRY(const uint64_t index, co_await batch.commit(core));
  core.join_tokens = {.index = index, .count = count + 1};
  co_return index;
}

endpoint::Failure token_refused(std::string_view why) {
  return {403, Code::kDenied, std::format("the join token {}: `steppe cluster token create` makes a new one", why)};
}

Outcome<schema::JoinTokenRecord> find_join_token(Core& core, std::string_view text) {
  STEPPE_TRY(const JoinToken token, JoinToken::parse(text));
  const state::Snapshot snapshot = core.store.snapshot();

  schema::JoinTokenRecord record;
  if (!tables::kJoinTokens.read(snapshot, token.id, record) ||
      !equal_in_constant_time(record.secret_digest() + record.limited_digest(),
                              endpoint::token_digest(token.secret.reveal())))
    return token_refused("was revoked, or this cluster does not know it");
  return record;
}

}  // namespace

Outcome<> check_agent_role(std::string_view role) {
  if (role == machine::kServerRole || role == machine::kClientRole) return {};
  return endpoint::bad_request(R"(the role is "server" or "client")");
}

Outcome<> check_member_name(std::string_view name) {
  const auto is_control = [](unsigned char letter) { return letter < ' ' || letter == 0x7f; };
  if (name.size() <= kLongestMemberName && std::ranges::none_of(name, is_control)) return {};
  return endpoint::bad_request("a member's name has at most 256 bytes, and no control characters");
}

Outcome<> check_member_pool(std::string_view pool) {
  if (pool.empty() || (is_pool_name(pool) && pool != "all")) return {};
  return endpoint::bad_request(R"(a member's node pool has up to 128 letters, digits, "-" and "_", and is not "all")");
}

std::vector<schema::JoinTokenRecord> join_tokens(const state::Snapshot& snapshot) {
  return tables::kJoinTokens.list(snapshot);
}

io::Task<Outcome<schema::JoinTokenReply>> create_join_token(Core& core, schema::JoinTokenRequest request) {
  if (request.description().size() > kLongestTokenDescription)
    co_return endpoint::bad_request("a token's description has at most 256 bytes");
  limit_server_token(request);
  STEPPE_CO_TRY(const int64_t expires, token_expiry(request.ttl(), core.loop.wall()));
  STEPPE_CO_TRY(const JoinToken token, new_join_token(core, request));
  STEPPE_CO_TRY_VOID(co_await make_pool(core, request.node_pool()));

  schema::JoinTokenReply reply;
  schema::JoinTokenRecord& record = *reply.mutable_record();
  record.set_id(token.id);
  record.set_role(token.role);
  record.set_description(request.description());
  record.set_expires(expires);
  record.set_node_pool(request.node_pool());
  record.set_max_uses(request.max_uses());
  record.set_edge(request.edge());
  record.set_name(request.name());

  const bool limited = !request.node_pool().empty() || request.max_uses() != 0;
  *(limited ? record.mutable_limited_digest() : record.mutable_secret_digest()) =
      endpoint::token_digest(token.secret.reveal());
  STEPPE_CO_TRY(const uint64_t index, co_await store_join_token(core, record));

  reply.set_token(token.text());
  reply.mutable_meta()->set_index(index);
  co_return reply;
}

io::Task<Outcome<uint64_t>> revoke_join_token(Core& core, std::string id) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  if (id.empty() || !core.store.snapshot().item(tables::kJoinTokens, id)) co_return endpoint::not_found("join token");

  co_return co_await ItemBatch().erase(tables::kJoinTokens, id).commit(core);
}

Outcome<schema::JoinTokenRecord> check_join_token(Core& core, std::string_view text, std::string_view role) {
  STEPPE_TRY(schema::JoinTokenRecord record, find_join_token(core, text));
  if (record.expires() != 0 && record.expires() <= core.loop.wall().unix_ns)
    return token_refused("expired at " + format_rfc3339({record.expires() - record.expires() % 1'000'000'000}));
  if (record.role() != role) return token_refused(std::format("is for a {}, not for a {}", record.role(), role));
  return record;
}

bool is_known_join_token(Core& core, std::string_view text) { return find_join_token(core, text).ok(); }

Outcome<> spend_join_token(schema::JoinTokenRecord token, ItemBatch& batch) {
  if (token.max_uses() == 0) return {};
  if (token.uses() >= token.max_uses()) return token_refused("is used up");

  token.set_uses(token.uses() + 1);
  batch.put(tables::kJoinTokens, token.id(), token);
  return {};
}

void erase_expired_tokens(const state::Snapshot& snapshot, WallTime before, ItemBatch& batch) {
  for (const schema::JoinTokenRecord& token : join_tokens(snapshot)) {
    if (token.expires() != 0 && token.expires() < before.unix_ns) batch.erase(tables::kJoinTokens, token.id());
  }
}

}  // namespace steppe::server
