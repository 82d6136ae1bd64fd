#include "agent/server/keyring/introduction.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <format>

#include "agent/schema/keyring.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/keyring/members.h"
#include "agent/server/keyring/tokens.h"
#include "agent/state/tables/tables.h"
#include "init/base/bytes.h"
#include "init/base/ids.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr std::string_view kAudience = "nomadproject.io";  // as programs that read these tokens expect it
constexpr int64_t kClocksDiffer = 60;  // seconds

constexpr std::string_view kByKey = "key:";  // in the place of a token

// Empty: the token lets the node in.
std::string fault_of(Core& core, const schema::Node& node, const std::string& token) {
  if (token.starts_with(kByKey))
    return brings_key(core, node, token) ? "" : "its agent has another key than the servers (`encrypt`)";
  schema::IntroductionClaims claims;
  Result<> signed_here = verify_token(*core.keyring, token, claims);
  if (!signed_here.ok()) return std::string(signed_here.error().message());
  const int64_t now = core.loop.wall().unix_ns / 1'000'000'000;
  if (!claims.sub().starts_with("node-introduction:")) return "it is a token for something else";
  if (claims.exp() <= now) return std::format("it expired {} s ago", now - claims.exp());
  if (claims.nbf() > now + kClocksDiffer) return "it is not valid yet: a clock is wrong";
  if (claims.node_pool() != node.node_pool())
    return std::format("it is for node pool \"{}\", the node is of \"{}\"", claims.node_pool(), node.node_pool());
  if (!claims.node_name().empty() && claims.node_name() != node.name())
    return std::format("it is for a node named \"{}\", this one is \"{}\"", claims.node_name(), node.name());
  return "";
}

bool came_before(const state::Snapshot& snapshot, const schema::Node& node) {
  const auto record = tables::kIntroducedNodes.find(snapshot, node.id());
  return record && record->secret_digest() == connections::node_key(node.secret_id()).reveal();
}

io::Task<Outcome<>> write_down(Core& core, const schema::Node& node) {
  schema::IntroducedNodeRecord record;
  record.set_secret_digest(connections::node_key(node.secret_id()).reveal());
  record.set_introduced_at(core.loop.wall().unix_ns);
  ItemBatch batch;
  batch.put(tables::kIntroducedNodes, node.id(), record);

  // A new cluster raises its version in its first moments, while its first server's own node registers.
  for (int tries = 0; tries < 20 && !core.commands.allowed(batch.command()).ok(); ++tries)
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core.loop, std::chrono::milliseconds(25), {}));
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

}  // namespace

io::Task<Outcome<>> admit_node(Core& core, const schema::Node& node, const std::string& token) {
  const bool member = token.starts_with(kByMember);
  if (member && !find_member(core.store.snapshot(), member_id(token.substr(kByMember.size()))).present())
    co_return not_a_member();
  const Introduction& rule = core.settings.introduction;
  const auto id = NodeId::parse(node.id());
  const bool strict = rule.enforcement == Introduction::Enforcement::kStrict;
  bool known = false;
  bool written = false;
  {
    const state::Snapshot snapshot = core.store.snapshot();
    known = id.ok() && snapshot.node(*id).has_value();  // whose secret is compared anyway
    written = came_before(snapshot, node);
  }
  if (written || (known && !strict)) co_return Outcome<>();
  if (known || member) co_return co_await write_down(core, node);  // a known one is from before the rule
  if (rule.enforcement == Introduction::Enforcement::kNone && token.empty()) co_return Outcome<>();
  const std::string fault = token.empty() ? "it brings no introduction token" : fault_of(core, node, token);
  if (fault.empty()) {
    core.log.info("a node was introduced", {{"node", node.name()}, {"id", node.id()}});
    co_return co_await write_down(core, node);
  }
  if (!strict) {
    if (rule.enforcement == Introduction::Enforcement::kWarn) {
      core.log.warn(
          "a new node joins that nobody introduced: whoever reaches this port may. client_introduction { enforcement = "
          "\"strict\" } in the server block ends that",
          {{"node", node.name()}, {"id", node.id()}, {"why", fault}});
    }
    co_return Outcome<>();
  }
  core.log.warn("a node may not join", {{"node", node.name()}, {"id", node.id()}, {"why", fault}});
  co_return endpoint::Failure(
      403, Code::kDenied,
      std::format(
          "this cluster takes only nodes that were introduced, and this one was not: {}. `node intro create` on a "
          "server makes a token; give it to the node's agent as NOMAD_CLIENT_INTRO_TOKEN",
          fault));
}

connections::NodeKeys keys_of_node(Core& core, const std::string& node_id, std::string_view introduction) {
  connections::NodeKeys out;
  const state::Snapshot snapshot = core.store.snapshot();
  if (const auto record = tables::kIntroducedNodes.find(snapshot, node_id)) {
    out.own = Secret(record->secret_digest());
  } else if (const auto id = NodeId::parse(node_id); id.ok()) {
    if (const auto node = snapshot.node(*id)) out.own = connections::node_key(node->secret());
  }
  schema::IntroductionClaims claims;
  if (introduction.empty()) return out;
  Result<Secret> signature = signature_of(*core.keyring, introduction, claims);
  const bool good = signature.ok() && claims.exp() > core.loop.wall().unix_ns / 1'000'000'000;
  if (good) out.signature = *std::move(signature);
  return out;
}

std::string introduction_by_key(const Secret& key, const std::string& node_id, const std::string& secret_id) {
  return std::string(kByKey) + keyed_digest(key, std::format("introduction of {} {}", node_id, secret_id));
}

bool brings_key(const Core& core, const schema::Node& node, const std::string& token) {
  return std::ranges::any_of(core.shared_keys.keys(), [&](const Secret& key) {
    return equal_in_constant_time(token, introduction_by_key(key, node.id(), node.secret_id()));
  });
}

bool brings_introduction(Core& core, const schema::Node& node, const std::string& token) {
  return !token.empty() && fault_of(core, node, token).empty();
}

std::string keyed_digest(const Secret& key, std::string_view text) {
  std::string sum(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  const std::string& secret = key.reveal();
  (void)HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(),
             reinterpret_cast<unsigned char*>(sum.data()), &size);
  return hex(as_bytes(sum).first(size));
}

io::Task<Outcome<>> forget_introduction(Core& core, const std::string& node_id) {
  if (!core.store.snapshot().item(tables::kIntroducedNodes, node_id)) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await ItemBatch().erase(tables::kIntroducedNodes, node_id).commit(core));
  co_return Outcome<>();
}

Outcome<std::string> introduction_token(Core& core, const std::string& name, const std::string& pool,
                                        Duration time_to_live) {
  const Introduction& rule = core.settings.introduction;
  const Duration lasts = std::min(time_to_live > Duration::zero() ? time_to_live : rule.time_to_live, rule.longest);
  const int64_t now = core.loop.wall().unix_ns / 1'000'000'000;
  schema::IntroductionClaims claims;
  claims.set_node_pool(pool.empty() ? "default" : pool);
  claims.set_node_name(name);
  claims.set_sub(std::format("node-introduction:{}:{}:{}:default", core.settings.region, claims.node_pool(), name));
  claims.add_aud(std::string(kAudience));
  claims.set_iat(now);
  claims.set_nbf(now);
  claims.set_exp(now + std::max<int64_t>(1, lasts / std::chrono::seconds(1)));
  claims.set_jti(Uuid::random(core.rng).text());
  STEPPE_TRY(std::string token, sign_token(*core.keyring, claims));
  return token;
}

}  // namespace steppe::server
