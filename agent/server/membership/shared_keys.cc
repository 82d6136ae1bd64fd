#include "agent/server/membership/shared_keys.h"

#include <algorithm>
#include <format>

#include "agent/lib/cipher/cipher.h"
#include "agent/server/core/record_file.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using schema::GossipKeyOrder;

namespace {

constexpr const char* kSharedKeysFile = "gossip-keys";

schema::GossipKeyList key_list(const gossip::Keyring& ring) {
  schema::GossipKeyList out;
  for (const Secret& key : ring.keys()) out.add_keys(key.reveal());
  return out;
}

Result<gossip::Keyring> ring_of(const schema::GossipKeyList& list) {
  if (list.keys().empty()) return Error(Code::kCorrupt, "a keyring without keys");
  gossip::Keyring out;
  for (const std::string& key : list.keys()) STEPPE_TRY_VOID(out.install(Secret(key)));
  return out;
}

endpoint::Failure no_shared_keys() {
  return endpoint::rpc_error("the server has no keyring: set `encrypt` in the server block of each, and restart them");
}

// Why a server that has these keys stands in the way; empty: it does not.
std::string objection(GossipKeyOrder::Verb verb, const Secret& key, const Outcome<schema::GossipKeyList>& has) {
  if (!has.ok()) return has.error().message() + " (if it is gone for good: `steppe server force-leave`)";
  const auto at = std::ranges::find(has->keys(), key.reveal());
  if (verb == GossipKeyOrder::USE && at == has->keys().end()) return "it does not have that key: install it first";
  if (verb == GossipKeyOrder::REMOVE && at == has->keys().begin()) return "it uses that key: use another one first";
  return {};
}

Outcome<> all_agree(GossipKeyOrder::Verb verb, const Secret& key, const auto& answers) {
  std::string against;
  size_t count = 0;
  for (const auto& [name, has] : answers) {
    const std::string why = objection(verb, key, has);
    if (!why.empty()) against += std::format("{} {}: {}", count++ == 0 ? ":" : ";", name, why);
  }
  if (count == 0) return {};
  return endpoint::rpc_error(std::format("{}/{} nodes reported failure{}", count, answers.size(), against));
}

}  // namespace

SharedKeys::SharedKeys(Core& core, connections::Pool& conn_pool, io::Directory& directory, Federation& federation)
    : core_(core),
      conn_pool_(conn_pool),
      directory_(directory),
      federation_(federation),
      configured_(conn_pool.keys().empty() ? Secret() : conn_pool.keys().front()),
      changing_(core.loop, 1),
      changed_(core.loop) {
  core_.shared_keys = gossip::Keyring(configured_);
}

void SharedKeys::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto to = [this](Verb verb) {
    return
        [this, verb](const auto& request, const auto&, auto& reply) { return answer_operator(verb, request, reply); };
  };
  dispatcher.add<Method::kAgentKeyringList>(core_.loop, to(GossipKeyOrder::LIST));
  dispatcher.add<Method::kAgentKeyringInstall>(core_.loop, to(GossipKeyOrder::INSTALL));
  dispatcher.add<Method::kAgentKeyringUse>(core_.loop, to(GossipKeyOrder::USE));
  dispatcher.add<Method::kAgentKeyringRemove>(core_.loop, to(GossipKeyOrder::REMOVE));
  dispatcher.add<Method::kGossipKeyOrder>(
      core_.loop, [this](const auto& order, const auto&, auto& reply) { return answer_order(order, reply); });
  dispatcher.add<Method::kGossipKeyWatch>(core_.loop, [this](const auto& request, const auto& call, auto& reply) {
    return answer_watch(request, call.deadline(), reply);
  });
}

io::Task<Result<>> SharedKeys::read() {
  schema::GossipKeyList file;
  const Result<bool> there = co_await read_record(directory_, kSharedKeysFile, file);
  if (!there.ok() && there.error().code() == Code::kCorrupt)
    co_return Error(Code::kCorrupt, there.error().message() + ": remove it, and set `encrypt` to the key in use");
  if (!there.ok()) co_return there.error();
  if (!*there) co_return Result<>();
  STEPPE_CO_TRY(gossip::Keyring ring, ring_of(file));
  STEPPE_CO_TRY(const std::string configured, cipher::fingerprint(configured_));
  if (configured_.empty() || configured == file.configured() || ring.has(configured_)) take(std::move(ring));
  else core_.log.warn("`encrypt` was changed to a key that is not in the gossip keyring: it takes the keyring's place");
  co_return Result<>();
}

void SharedKeys::take(gossip::Keyring ring) {
  conn_pool_.set_keys(ring.keys());
  core_.shared_keys = std::move(ring);
  changed_.pulse();
}

io::Task<Result<>> SharedKeys::keep(gossip::Keyring ring) {
  schema::GossipKeyList file = key_list(ring);
  STEPPE_CO_TRY(*file.mutable_configured(), cipher::fingerprint(configured_));
  STEPPE_CO_TRY_VOID(co_await write_record(directory_, kSharedKeysFile, file));
  take(std::move(ring));
  core_.log.info("the gossip keyring has changed", {{"keys", file.keys_size()}});
  co_return Result<>();
}

io::Task<Outcome<>> SharedKeys::answer_order(const GossipKeyOrder& order, schema::GossipKeyList& reply) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await changing_.take());
  gossip::Keyring ring = core_.shared_keys;
  if (ring.keys().empty()) co_return no_shared_keys();
  if (order.verb() != GossipKeyOrder::LIST) {
    STEPPE_CO_TRY(const Secret key, gossip::parse_key(base64(as_bytes(order.key()))));
    if (order.verb() == GossipKeyOrder::INSTALL) STEPPE_CO_TRY_VOID(ring.install(key));
    if (order.verb() == GossipKeyOrder::USE) STEPPE_CO_TRY_VOID(ring.use(key));
    if (order.verb() == GossipKeyOrder::REMOVE) STEPPE_CO_TRY_VOID(ring.remove(key));
    STEPPE_CO_TRY_VOID(co_await keep(std::move(ring)));
  }
  reply = key_list(core_.shared_keys);
  co_return Outcome<>();
}

io::Task<void> SharedKeys::order_one(ServerInfo server, const GossipKeyOrder& order, Answers& answers) {
  const auto reply = co_await federation_.ask<Method::kGossipKeyOrder>(server, order);
  if (reply.ok()) answers.emplace(member_name(server), **reply);
  else answers.emplace(member_name(server), reply.error());
}

io::Task<SharedKeys::Answers> SharedKeys::order_all(Verb verb, const Secret& key) {
  GossipKeyOrder order;
  order.set_verb(verb);
  order.set_key(key.reveal());
  Answers answers;
  io::Scope all(core_.loop);
  for (ServerInfo& server : federation_.others()) all.spawn(order_one(std::move(server), order, answers));
  co_await all.join();
  Outcome<schema::GossipKeyList> own;
  if (Outcome<> done = co_await answer_order(order, *own); !done.ok()) own = std::move(done).error();
  answers.emplace(core_.settings.name + "." + core_.settings.region, std::move(own));
  co_return answers;
}

io::Task<Outcome<>> SharedKeys::answer_operator(Verb verb, const schema::AgentKeyringRequest& request,
                                                schema::AgentKeyringReply& reply) {
  if (core_.shared_keys.keys().empty()) co_return no_shared_keys();
  if (conn_pool_.card().cluster_id.empty()) co_return endpoint::rpc_error("this server is in no cluster yet");
  Secret key;
  if (verb != GossipKeyOrder::LIST) {
    STEPPE_CO_TRY(key, gossip::parse_key(request.key()).wrap("Key"));
  }
  if (verb == GossipKeyOrder::USE || verb == GossipKeyOrder::REMOVE) {
    const Answers before = co_await order_all(GossipKeyOrder::LIST, key);
    STEPPE_CO_TRY_VOID(all_agree(verb, key, before));
    const auto has_it = [&](const auto& one) { return std::ranges::contains(one.second->keys(), key.reveal()); };
    if (std::ranges::none_of(before, has_it))
      co_return endpoint::bad_request("no server has that key: nothing was removed");
  }
  const Answers answers = co_await order_all(verb, key);
  reply.set_num_nodes(static_cast<int64_t>(answers.size()));
  if (verb != GossipKeyOrder::LIST) co_return all_agree(verb, key, answers);
  for (const auto& [name, has] : answers) {
    if (!has.ok()) {
      (*reply.mutable_messages())[name] = has.error().message();
      continue;
    }
    for (const std::string& one : has->keys()) ++(*reply.mutable_keys())[base64(as_bytes(one))];
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> SharedKeys::answer_watch(const schema::GossipKeyWatch& request, io::Deadline deadline,
                                             schema::GossipKeyList& reply) {
  if (core_.shared_keys.keys().empty()) co_return no_shared_keys();
  while (std::ranges::equal(request.has().keys(), core_.shared_keys.keys(), {}, {}, &Secret::reveal))
    STEPPE_CO_TRY_VOID(co_await changed_.wait(deadline));
  reply = key_list(core_.shared_keys);
  co_return Outcome<>();
}

io::Task<void> SharedKeys::follow(std::stop_token stop) {
  const auto waits = [this] { return conn_pool_.card().cluster_id.empty() && !core_.shared_keys.keys().empty(); };
  while (waits() && (co_await io::sleep_for(core_.loop, std::chrono::seconds(1), stop)).ok()) {
    const std::vector<connections::ConnectionPtr> servers = conn_pool_.servers();
    if (servers.empty()) continue;
    schema::GossipKeyWatch request;
    *request.mutable_has() = key_list(core_.shared_keys);
    const endpoint::CallContext context{.home = &core_.loop, .deadline = {.stop = stop}};
    const auto reply = co_await servers.front()->caller->call<Method::kGossipKeyWatch>(request, context);
    const auto turn = co_await changing_.take();
    if (!reply.ok() || !waits()) continue;
    Result<gossip::Keyring> ring = ring_of(**reply);
    Result<> kept;
    if (ring.ok()) kept = co_await keep(*std::move(ring));
    else kept = ring.error();
    if (!kept.ok()) core_.log.warn("the servers' new gossip keyring is not taken", {{"error", kept.error()}});
  }
}

}  // namespace steppe::server
