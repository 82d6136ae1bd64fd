#include "agent/server/enrollment/join_tokens.h"

#include <format>

#include "agent/endpoint/identity.h"
#include "agent/lib/cipher/cipher.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/enrollment/stored_authority.h"
#include "init/base/text.h"
#include "init/machine/join_token.h"
#include "init/machine/machine_config.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using machine::JoinToken;

constexpr Duration kLongestTokenTtl = std::chrono::days(365);
constexpr Duration kKeepExpired = std::chrono::days(1);  // so that a refusal can say why
constexpr size_t kMostJoinTokens = 10'000;
constexpr size_t kLongestTokenDescription = 256;

Outcome<int64_t> token_expiry(const std::string& ttl, WallTime now) {
  if (ttl == "never") return 0;

  const Result<Duration> life = parse_duration(ttl.empty() ? "24h" : ttl);
  if (!life.ok() || *life < std::chrono::seconds(1) || *life > kLongestTokenTtl)
    return endpoint::bad_request("a token's TTL is a duration from 1s to 8760h (write days as hours), or \"never\"");
  return (now + *life).unix_ns;
}

Outcome<JoinToken> new_join_token(Core& core, const schema::JoinTokenRequest& request) {
  STEPPE_TRY_VOID(check_agent_role(request.role()));
  STEPPE_TRY(const enrollment::Authority authority, open_cluster_authority(core));
  if (static_cast<size_t>(request.addresses_size()) > JoinToken::kMostAddresses)
    return endpoint::bad_request("a token names at most 8 addresses");

  JoinToken token{.role = request.role()};
  STEPPE_TRY(token.pin, enrollment::root_pin(authority.shown.certificate()));
  token.id = hex(as_bytes(cipher::random_key(core.rng, JoinToken::kIdBytes).reveal()));
  token.secret = cipher::random_key(core.rng, JoinToken::kSecretBytes);

  const schema::ClusterServers servers = server_addresses(core);
  for (const std::string& address : request.addresses().empty() ? servers.http() : request.addresses()) {
    STEPPE_TRY_VOID(machine::check_server(address).wrap("a token's address"));
    if (token.addresses.size() < JoinToken::kMostAddresses) token.addresses.push_back(address);
  }
  if (token.addresses.empty()) return endpoint::rpc_error("no server has advertised its API yet");
  return token;
}

Outcome<ItemBatch> make_room_for_token(const state::Snapshot& snapshot, WallTime now) {
  const std::vector<schema::JoinTokenRecord> tokens = join_tokens(snapshot);
  const bool full = tokens.size() >= kMostJoinTokens;
  const int64_t before = now.unix_ns - (full ? 0 : kKeepExpired.count());

  ItemBatch batch;
  for (const schema::JoinTokenRecord& token : tokens) {
    if (token.expires() != 0 && token.expires() < before) batch.erase(kJoinTokenItems, token.id());
  }
  if (full && batch.empty()) return endpoint::too_many("there are 10,000 join tokens: revoke some");
  return batch;
}

endpoint::Failure token_refused(std::string_view why) {
  return {403, Code::kDenied, std::format("the join token {}: `steppe cluster token create` makes a new one", why)};
}

}  // namespace

Outcome<> check_agent_role(std::string_view role) {
  if (role == machine::kServerRole || role == machine::kClientRole) return {};
  return endpoint::bad_request(R"(the role is "server" or "client")");
}

std::vector<schema::JoinTokenRecord> join_tokens(const state::Snapshot& snapshot) {
  std::vector<schema::JoinTokenRecord> tokens;
  snapshot.each_item(kJoinTokenItems, "", state::Order::kForward, [&](const state::ItemView& item) {
    if (!tokens.emplace_back().ParseFromString(item.value())) tokens.pop_back();
    return true;
  });
  return tokens;
}

io::Task<Outcome<schema::JoinTokenReply>> create_join_token(Core& core, schema::JoinTokenRequest request) {
  if (request.description().size() > kLongestTokenDescription)
    co_return endpoint::bad_request("a token's description has at most 256 bytes");
  STEPPE_CO_TRY(const int64_t expires, token_expiry(request.ttl(), core.loop.wall()));
  STEPPE_CO_TRY(const JoinToken token, new_join_token(core, request));

  schema::JoinTokenReply reply;
  schema::JoinTokenRecord& record = *reply.mutable_record();
  record.set_id(token.id);
  record.set_role(token.role);
  record.set_description(request.description());
  record.set_expires(expires);
  record.set_secret_digest(endpoint::token_digest(token.secret.reveal()));

  STEPPE_CO_TRY(ItemBatch batch, make_room_for_token(core.store.snapshot(), core.loop.wall()));
  batch.put(kJoinTokenItems, token.id, record.SerializeAsString()).if_index(0);
  STEPPE_CO_TRY(const uint64_t index, co_await batch.commit(core));

  reply.set_token(token.text());
  reply.mutable_meta()->set_index(index);
  co_return reply;
}

io::Task<Outcome<uint64_t>> revoke_join_token(Core& core, std::string id) {
  if (id.empty() || !core.store.snapshot().item(kJoinTokenItems, id)) co_return endpoint::not_found("join token");

  co_return co_await ItemBatch().erase(kJoinTokenItems, id).commit(core);
}

Outcome<> check_join_token(Core& core, std::string_view text, std::string_view role) {
  STEPPE_TRY(const JoinToken token, JoinToken::parse(text));
  const state::Snapshot snapshot = core.store.snapshot();
  const auto item = snapshot.item(kJoinTokenItems, token.id);

  schema::JoinTokenRecord record;
  if (!item || !record.ParseFromString(item->value()) ||
      !equal_in_constant_time(record.secret_digest(), endpoint::token_digest(token.secret.reveal())))
    return token_refused("was revoked, or this cluster does not know it");
  if (record.expires() != 0 && record.expires() <= core.loop.wall().unix_ns)
    return token_refused("expired at " + format_rfc3339({record.expires() - record.expires() % 1'000'000'000}));
  if (record.role() != role) return token_refused(std::format("is for a {}, not for a {}", record.role(), role));
  return {};
}

}  // namespace steppe::server
