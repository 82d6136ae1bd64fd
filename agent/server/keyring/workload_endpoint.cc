#include "agent/server/keyring/workload_endpoint.h"

#include <algorithm>

#include "agent/schema/job.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/keyring/own_tokens.h"
#include "agent/server/keyring/published_keys.h"
#include "agent/server/keyring/rsa_tokens.h"
#include "agent/server/keyring/tokens.h"
#include "agent/server/keyring/workload_identity.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr int kMostIdentitiesAtOnce = 64;
constexpr size_t kRsaThreads = 4, kRsaBatch = 16;

struct AskedIdentity {
  schema::WorkloadClaims claims;
  bool for_others = false;
};

// Neither the snapshot nor the decoded job is held while the signatures wait for a thread.
Outcome<std::vector<AskedIdentity>> asked_identities(Core& core, const AllocId& id,
                                                     const schema::SignIdentitiesRequest& request) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto alloc = snapshot.alloc(id);
  const auto node = alloc ? snapshot.node(alloc->node_id()) : std::nullopt;
  if (!node || !node->proves(request.secret_id())) return endpoint::permission_denied();
  if (alloc->client_terminal()) return endpoint::bad_request("the allocation has ended");

  const WorkloadSigning signing{core.settings.region, core.settings.oidc_issuer, core.loop.wall(),
                                core.settings.vault_identity};
  const schema::Job job = alloc->job().decode();
  std::vector<AskedIdentity> identities;
  for (const std::string& name : request.names()) {
    STEPPE_TRY(schema::WorkloadClaims claims,
               workload_claims(*core.keyring, snapshot, *alloc, job, request.task(), name, signing));
    identities.push_back({std::move(claims), is_for_others(job, alloc->task_group(), request.task(), name)});
  }
  return identities;
}

}  // namespace

struct WorkloadEndpoint::RsaOrder {
  RsaSigner signer;
  const google::protobuf::Message& claims;
  Result<std::string> token = std::string();
};

WorkloadEndpoint::WorkloadEndpoint(Core& core)
    : core_(core),
      signing_(core.loop, 2 * kRsaThreads * kRsaBatch),
      rsa_orders_(core.loop, {kRsaThreads, kRsaBatch}, std::bind_front(&WorkloadEndpoint::sign_on_pool, this)) {}

// RSA runs on the pool: when thousands of nodes ask at once, it would keep the loop from consensus for seconds. Waking
// a thread and the loop costs a tenth of a signature, so those that wait go together.
io::Task<void> WorkloadEndpoint::sign_on_pool(std::span<RsaOrder* const> orders) {
  auto work = [orders] {
    for (RsaOrder* order : orders) order->token = order->signer.sign(order->claims);
    return Result<>();
  };
  (void)co_await io::run_blocking(core_.loop, std::move(work));
}

io::Task<Result<std::string>> WorkloadEndpoint::sign_claims(const google::protobuf::Message& claims, bool for_others) {
  if (!for_others) co_return sign_own_token(*core_.keyring, claims);
  if (!signs_by_rsa(core_)) co_return sign_token(*core_.keyring, claims);

  STEPPE_CO_TRY_VOID(rsa_.use_active_key(*core_.keyring));
  RsaOrder order{rsa_, claims};
  co_await rsa_orders_.run(order);
  co_return std::move(order.token);
}

io::Task<Outcome<>> WorkloadEndpoint::sign(const schema::SignIdentitiesRequest& request, const Call& call,
                                           schema::SignIdentitiesReply& reply) {
  if (request.names_size() > kMostIdentitiesAtOnce) co_return endpoint::bad_request("a task has 64 identities at most");
  STEPPE_CO_TRY(const Uuid id, parse_id("alloc", request.alloc_id()));
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await signing_.take(call.deadline()));

  set_meta(core_, core_.store.snapshot().index(), reply.mutable_meta());
  STEPPE_CO_TRY(const std::vector<AskedIdentity> identities, asked_identities(core_, AllocId(id), request));
  for (const auto& [claims, for_others] : identities) {
    STEPPE_CO_TRY(*reply.add_tokens(), co_await sign_claims(claims, for_others));
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> WorkloadEndpoint::check(const schema::CheckIdentityRequest& request, const Call&,
                                            schema::CheckIdentityReply& reply) {
  if (request.token().empty()) co_return endpoint::bad_request("missing token");
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY_VOID(verify_workload(*core_.keyring, snapshot, request.token(), core_.loop.wall()));
  set_meta(core_, snapshot.index(), reply.mutable_meta());
  co_return Outcome<>();
}

io::Task<Outcome<>> WorkloadEndpoint::public_keys(const schema::EmptyRequest& request, const Call& call,
                                                  schema::PublicKeysReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kRootKeys, {})};
    *reply.mutable_key_set() = published_keys(core_.keyring->root_keys(), signs_by_rsa(core_));
    return snapshot.item_index(tables::kRootKeys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> WorkloadEndpoint::discovery(schema::OpenIdConfigurationReply& reply) {
  const std::string& issuer = core_.settings.oidc_issuer;
  set_meta(core_, 0, reply.mutable_meta());
  if (issuer.empty()) co_return Outcome<>();
  schema::OpenIdConfiguration& out = *reply.mutable_configuration();
  const bool by_rsa = signs_by_rsa(core_);
  if (by_rsa) out.add_algorithms(std::string(kRsaAlgorithm));
  const schema::JsonWebKeySet set = published_keys(core_.keyring->root_keys(), by_rsa);
  if (!by_rsa || std::ranges::contains(set.keys(), "EdDSA", &schema::JsonWebKey::alg)) out.add_algorithms("EdDSA");
  out.set_issuer(issuer);
  out.set_jwks_uri(issuer + (issuer.ends_with('/') ? "" : "/") + ".well-known/jwks.json");
  out.add_response_types("code");
  out.add_subject_types("public");
  co_return Outcome<>();
}

void WorkloadEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kAllocSignIdentities>(&WorkloadEndpoint::sign);
  methods.add<Method::kAllocCheckIdentity>(&WorkloadEndpoint::check);
  methods.add<Method::kKeyringListPublic>(&WorkloadEndpoint::public_keys);
  dispatcher.add<Method::kKeyringGetConfig>(core_.loop,
                                            [this](const auto&, const Call&, auto& reply) { return discovery(reply); });
}

}  // namespace steppe::server
