#include "agent/server/services/connect_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/endpoint/edit_conflict.h"
#include "agent/model/connect.h"
#include "agent/model/quoted.h"
#include "agent/schema/connect.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/keyring.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/services/connect_authority.h"
#include "agent/server/services/connect_names.h"
#include "agent/server/services/service_rows.h"
#include "agent/state/tables/tables.h"
#include "agent/tls/service_mesh.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr std::string_view kAuthorityId = "root";
// A certificate holds from before it is signed, as clocks differ.
constexpr Duration kLeafBackdated = std::chrono::hours(1);
constexpr Duration kKeysPause = std::chrono::milliseconds(100);
constexpr size_t kLongestDescription = 256;
constexpr int kMostIntentions = 5000;

Outcome<std::string> intention_id(const schema::IntentionWriteRequest& request) {
  for (const std::string& name : {request.source(), request.destination()}) {
    if (name != "*" && !is_connect_name(name))
      return endpoint::bad_request(std::format(
          "an intention's source and destination are each a service's name or \"*\", not {}", model::go_quoted(name)));
  }
  return lower(std::format("{}/{}", request.destination(), request.source()));
}

void add_stored_intentions(const state::Snapshot& snapshot,
                           google::protobuf::RepeatedPtrField<schema::Intention>& into) {
  snapshot.each_item(tables::kIntentions, "", state::Order::kForward, [&](const state::ItemView& item) {
    // A row that cannot be read must not let anybody in.
    const std::optional<schema::Intention> intention = tables::kIntentions.decode(item);
    if (intention) *into.Add() = *intention;
    else into.Add()->set_action("deny");
    return true;
  });
}

// Null unless the allocation's tasks may still run, and its group has that Connect service.
std::optional<state::AllocView> alloc_offering(const state::Snapshot& snapshot, const std::string& alloc_id,
                                               std::string_view service) {
  const auto id = AllocId::parse(alloc_id);
  auto alloc = id.ok() ? snapshot.alloc(*id) : std::nullopt;
  if (!alloc || alloc->client_terminal()) return std::nullopt;
  const schema::Job job = alloc->job().decode();
  const auto group = std::ranges::find(job.task_groups(), alloc->task_group(), &schema::TaskGroup::name);
  return group != job.task_groups().end() && model::offers_by_connect(*group, service) ? alloc : std::nullopt;
}

// Needs no key of the keyring.
std::optional<schema::ConnectAuthority> shown_authority(const state::Snapshot& snapshot) {
  return tables::kConnectAuthority.find(snapshot, kAuthorityId);
}

struct StoredAuthority {
  SigningAuthority authority;
  uint64_t index = 0;
};

Outcome<StoredAuthority> open_authority(Core& core) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto item = snapshot.item(tables::kConnectAuthority, kAuthorityId);
  if (!item) return endpoint::no_cluster_leader();

  STEPPE_TRY(const Keyring::Opened opened, core.keyring->open_item(tables::kConnectAuthority, *item));
  StoredAuthority stored{{.key = opened.secret}, item->modify_index()};
  if (!stored.authority.shown.ParseFromString(opened.shown))
    return endpoint::rpc_error("Connect's authority cannot be read");
  return stored;
}

// Of two that replace the row of that index at once, the first wins.
io::Task<Outcome<uint64_t>> store_authority(Core& core, const StoredAuthority& stored) {
  const auto& [shown, key] = stored.authority;
  STEPPE_CO_TRY(schema::ItemWrite sealed_row, core.keyring->seal_item(tables::kConnectAuthority, kAuthorityId,
                                                                      shown.SerializeAsString(), key.reveal()));
  co_return co_await ItemBatch().add(std::move(sealed_row)).if_index(stored.index).commit(core);
}

// Whoever may submit a job could name a service as it likes, unless names are bound.
bool may_name(const endpoint::Identity& who, const state::Snapshot& snapshot, const std::string& service) {
  using endpoint::Capability;
  if (!binds_names(snapshot)) return who.allows_somewhere(Capability::kSubmitJob);

  const std::optional<std::string> owner = namespace_of_name(snapshot, service);
  return owner ? who.allows(Capability::kSubmitJob, *owner) : who.allows(Capability::kManagement, {});
}

// Commits the one write of `batch`. With `cas`, the intention must be as it was in the list of that index.
io::Task<Outcome<>> commit_intention(Core& core, const schema::IntentionWriteRequest& request, std::string id,
                                     ItemBatch batch, schema::WriteMeta& meta) {
  if (!request.has_cas()) co_return co_await batch.commit(core, meta);

  const uint64_t index = tables::kIntentions.row_index(core.store.snapshot(), id);
  if (index > request.cas() || (index == 0 && request.cas() != 0))
    co_return endpoint::edit_conflict("intention", request.cas());

  const Outcome<> written = co_await batch.if_index(index).commit(core, meta);
  if (!written.ok() && written.error().code() == Code::kExists)
    co_return endpoint::edit_conflict("intention", request.cas());
  co_return written;
}

}  // namespace

uint64_t intentions_index(const state::Snapshot& snapshot) {
  return std::max<uint64_t>(
      {snapshot.item_index(tables::kIntentions), snapshot.item_index(tables::kConnectAuthority), 1});
}

schema::IntentionSet ConnectEndpoint::intentions(const state::Snapshot& snapshot) const {
  schema::IntentionSet out;
  add_stored_intentions(snapshot, *out.mutable_intentions());
  for (schema::Intention& one : *out.mutable_intentions()) one.clear_description();
  out.set_allows_by_default(!core_.settings.acl.enabled);
  out.set_index(intentions_index(snapshot));
  if (const auto authority = shown_authority(snapshot)) out.set_authority_id(authority_id(*authority));
  return out;
}

io::Task<Outcome<>> ConnectEndpoint::list(const schema::IntentionListRequest& request, const Call& call,
                                          schema::IntentionListReply& reply) {
  reply.set_default_action(core_.settings.acl.enabled ? "deny" : "allow");
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kIntentions, "")};
    reply.clear_intentions();
    add_stored_intentions(snapshot, *reply.mutable_intentions());
    return intentions_index(snapshot);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ConnectEndpoint::apply(const schema::IntentionWriteRequest& request, const Call&,
                                           schema::GenericReply& reply) {
  STEPPE_CO_TRY(const std::string id, intention_id(request));
  if (request.action() != "allow" && request.action() != "deny")
    co_return endpoint::bad_request("an intention's Action is \"allow\" or \"deny\"");
  if (request.description().size() > kLongestDescription)
    co_return endpoint::bad_request("an intention's description has at most 256 bytes");
  if (!core_.store.snapshot().item(tables::kIntentions, id) &&
      intentions(core_.store.snapshot()).intentions_size() >= kMostIntentions)
    co_return endpoint::too_large("there are 5,000 intentions, which is the limit");
  schema::Intention intention;
  intention.set_source(lower(request.source()));
  intention.set_destination(lower(request.destination()));
  intention.set_action(request.action());
  intention.set_description(request.description());
  ItemBatch batch;
  batch.put(tables::kIntentions, id, intention);
  co_return co_await commit_intention(core_, request, id, std::move(batch), *reply.mutable_meta());
}

io::Task<Outcome<>> ConnectEndpoint::remove(const schema::IntentionWriteRequest& request, const Call&,
                                            schema::GenericReply& reply) {
  STEPPE_CO_TRY(const std::string id, intention_id(request));
  if (!core_.store.snapshot().item(tables::kIntentions, id)) co_return endpoint::not_found("intention");

  ItemBatch batch;
  batch.erase(tables::kIntentions, id);
  co_return co_await commit_intention(core_, request, id, std::move(batch), *reply.mutable_meta());
}

io::Task<Outcome<>> ConnectEndpoint::found_authority(const Call& call) {
  if (core_.store.snapshot().item(tables::kConnectAuthority, kAuthorityId)) co_return Outcome<>();

  // A new cluster makes its keys in its first moments.
  for (int tries = 0; tries < 50 && !core_.keyring->active(); ++tries) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kKeysPause, call.deadline().stop));
  }

  StoredAuthority first;
  STEPPE_CO_TRY(first.authority, first_authority(Uuid::random(core_.rng).text() + ".consul"));
  const Outcome<uint64_t> done = co_await store_authority(core_, first);
  if (!done.ok() && !core_.store.snapshot().item(tables::kConnectAuthority, kAuthorityId)) co_return done.error();
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::sign(const schema::ConnectSignRequest& request, const Call& call,
                                          schema::ConnectSignReply& reply) {
  if (!request.service().empty() && !is_connect_name(request.service()))
    co_return endpoint::bad_request(std::format("{} is no name for a service", model::go_quoted(request.service())));

  STEPPE_CO_TRY_VOID(co_await found_authority(call));
  STEPPE_CO_TRY(const StoredAuthority stored, open_authority(core_));
  reply.mutable_meta()->set_index(stored.index);
  reply.set_authority_id(authority_id(stored.authority.shown));
  *reply.mutable_authority() = stored.authority.shown;
  drop_expired_roots(*reply.mutable_authority(), core_.loop.wall());
  if (request.service().empty() || request.public_key().empty()) co_return Outcome<>();

  const tls::MeshAuthority authority{reply.authority().trust_domain(), reply.authority().certificate(),
                                     stored.authority.key};
  const int64_t now = core_.loop.wall().unix_ns;
  reply.set_uri(tls::service_uri(authority.trust_domain, request.datacenter(), request.service()));
  reply.set_valid_after_ns(now - kLeafBackdated.count());
  reply.set_valid_before_ns(now + kLeafLife.count());
  STEPPE_CO_TRY(*reply.mutable_certificate(), tls::sign_service(authority, request.public_key(), reply.uri(),
                                                                {{reply.valid_after_ns()}, {reply.valid_before_ns()}}));
  *reply.mutable_certificate() += cross_chain(reply.authority());
  co_return Outcome<>();
}

// After a lost race the name has its owner, who may be this namespace.
io::Task<Outcome<>> ConnectEndpoint::claim(const std::string& service, std::string space) {
  STEPPE_CO_TRY(ItemBatch batch, claim_name(core_.store.snapshot(), service, space));
  if (batch.empty()) co_return Outcome<>();

  const Outcome<uint64_t> done = co_await batch.commit(core_);
  STEPPE_CO_TRY(batch, claim_name(core_.store.snapshot(), service, space));
  if (!done.ok() && !batch.empty()) co_return done.error();
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::sign_for_node(const schema::ConnectSignRequest& request, const Call& call,
                                                   schema::ConnectSignReply& reply) {
  STEPPE_CO_TRY(const Uuid node_id, parse_id("node", request.node_id()));
  std::string space;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(node_id));
    if (!node || !node->proves(request.secret_id())) co_return endpoint::permission_denied();
    const auto alloc = alloc_offering(snapshot, request.alloc_id(), request.service());
    if (!alloc || alloc->node_id() != node->id()) co_return endpoint::permission_denied();
    space = alloc->ns();
  }

  STEPPE_CO_TRY_VOID(co_await claim(request.service(), std::move(space)));
  STEPPE_CO_TRY_VOID(co_await sign(request, call, reply));
  reply.mutable_authority()->set_certificate(trusted_roots(reply.authority()));
  co_return Outcome<>();
}

// A workload gets the certificates of its own group.
io::Task<Outcome<>> ConnectEndpoint::sign_for_token(const schema::ConnectSignRequest& request, const Call& call,
                                                    schema::ConnectSignReply& reply) {
  const endpoint::Identity& who = call.identity();
  const endpoint::Workload* workload = who.workload();
  if (request.service().empty()) {
    if (workload == nullptr && !who.allows_somewhere(endpoint::Capability::kReadJob))
      co_return endpoint::denied(who, endpoint::lack_of({endpoint::Capability::kReadJob}, "*"));
  } else if (workload != nullptr && alloc_offering(core_.store.snapshot(), workload->alloc_id, request.service())) {
    STEPPE_CO_TRY_VOID(co_await claim(request.service(), workload->space));
  } else if (!may_name(who, core_.store.snapshot(), request.service())) {
    co_return endpoint::denied_because(who,
                                       "a service's certificate needs the capability submit-job in the namespace that "
                                       "has its name, or a management token");
  }
  co_return co_await sign(request, call, reply);
}

io::Task<Outcome<>> ConnectEndpoint::status(const schema::ConnectStatusRequest& request, const Call& call,
                                            schema::ConnectStatusReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kConnectAuthority, ""), state::WatchKey::item(tables::kConnectNames, "")};
    reply.clear_names();
    list_bindings(snapshot, reply);

    if (std::optional<schema::ConnectAuthority> authority = shown_authority(snapshot)) {
      drop_expired_roots(*authority, core_.loop.wall());
      *reply.mutable_authority() = *std::move(authority);
    }
    return std::max<uint64_t>(
        {snapshot.item_index(tables::kConnectAuthority), snapshot.item_index(tables::kConnectNames), 1});
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ConnectEndpoint::change_authority(const schema::ConnectAuthorityRequest& request, const Call& call,
                                                      schema::GenericReply& reply) {
  if (request.action() != "rotate" && request.action() != "retire")
    co_return endpoint::bad_request("the Action is \"rotate\" or \"retire\"");

  STEPPE_CO_TRY_VOID(co_await found_authority(call));
  STEPPE_CO_TRY(StoredAuthority stored, open_authority(core_));
  if (request.action() == "retire") {
    stored.authority.shown.clear_former();
  } else {
    STEPPE_CO_TRY(stored.authority, rotated(stored.authority, core_.loop.wall()));
  }

  STEPPE_CO_TRY(const uint64_t index, co_await store_authority(core_, stored));
  core_.log.info("Connect's authority was changed", {{"action", request.action()}});
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::bind_name(const schema::ConnectBindRequest& request, const Call&,
                                               schema::GenericReply& reply) {
  STEPPE_CO_TRY(ItemBatch batch, change_bindings(core_.store.snapshot(), request));
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

void ConnectEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kIntentionList>(&ConnectEndpoint::list);
  methods.add<Method::kIntentionApply>(&ConnectEndpoint::apply);
  methods.add<Method::kIntentionDelete>(&ConnectEndpoint::remove);
  methods.add<Method::kConnectStatus>(&ConnectEndpoint::status);
  methods.add_with_retries<Method::kConnectChangeAuthority>(&ConnectEndpoint::change_authority);
  methods.add<Method::kConnectBind>(&ConnectEndpoint::bind_name);
  methods.add<Method::kConnectSignSidecar>(&ConnectEndpoint::sign_for_node);
  methods.add<Method::kConnectSign>(&ConnectEndpoint::sign_for_token);
}

}  // namespace steppe::server
