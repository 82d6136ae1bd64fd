#include "agent/server/services/connect_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/model/connect.h"
#include "agent/model/quoted.h"
#include "agent/schema/connect.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/services/service_rows.h"
#include "agent/tls/service_mesh.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr std::string_view kAuthorityId = "root";
// A certificate holds from before it is signed, as clocks differ.
constexpr Duration kLeafLife = std::chrono::hours(72), kLeafBackdated = std::chrono::hours(1);
constexpr Duration kKeysPause = std::chrono::milliseconds(100);
constexpr size_t kLongestServiceName = 63, kLongestDescription = 256;
constexpr int kMostIntentions = 5000;

bool is_connect_name(std::string_view name) {
  return !name.empty() && name.size() <= kLongestServiceName && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '.';
  });
}

Outcome<schema::ItemWrite> intention_row(const schema::IntentionWriteRequest& request) {
  for (const std::string& name : {request.source(), request.destination()}) {
    if (name != "*" && !is_connect_name(name))
      return endpoint::bad_request(std::format(
          "an intention's source and destination are each a service's name or \"*\", not {}", model::go_quoted(name)));
  }
  schema::ItemWrite write;
  write.set_kind(std::string(kIntentionItems));
  write.set_id(lower(std::format("{}/{}", request.destination(), request.source())));
  return write;
}

void add_stored_intentions(const state::Snapshot& snapshot,
                           google::protobuf::RepeatedPtrField<schema::Intention>& into) {
  snapshot.each_item(kIntentionItems, "", state::Order::kForward, [&](const state::ItemView& item) {
    // A row that cannot be read must not let anybody in.
    if (schema::Intention& one = *into.Add(); !one.ParseFromString(item.value())) one.set_action("deny");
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

}  // namespace

uint64_t intentions_index(const state::Snapshot& snapshot) {
  return std::max<uint64_t>(snapshot.item_index(kIntentionItems), 1);
}

schema::IntentionSet ConnectEndpoint::intentions(const state::Snapshot& snapshot) const {
  schema::IntentionSet out;
  add_stored_intentions(snapshot, *out.mutable_intentions());
  for (schema::Intention& one : *out.mutable_intentions()) one.clear_description();
  out.set_allows_by_default(!core_.settings.acl.enabled);
  out.set_index(intentions_index(snapshot));
  return out;
}

io::Task<Outcome<>> ConnectEndpoint::list(const schema::IntentionListRequest& request, const Call& call,
                                          schema::IntentionListReply& reply) {
  reply.set_default_action(core_.settings.acl.enabled ? "deny" : "allow");
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(kIntentionItems, "")};
    reply.clear_intentions();
    add_stored_intentions(snapshot, *reply.mutable_intentions());
    return intentions_index(snapshot);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> ConnectEndpoint::apply(const schema::IntentionWriteRequest& request, const Call&,
                                           schema::GenericReply& reply) {
  schema::LogItems command;
  STEPPE_CO_TRY(*command.add_writes(), intention_row(request));
  if (request.action() != "allow" && request.action() != "deny")
    co_return endpoint::bad_request("an intention's Action is \"allow\" or \"deny\"");
  if (request.description().size() > kLongestDescription)
    co_return endpoint::bad_request("an intention's description has at most 256 bytes");
  if (!core_.store.snapshot().item(kIntentionItems, command.writes(0).id()) &&
      intentions(core_.store.snapshot()).intentions_size() >= kMostIntentions)
    co_return endpoint::too_large("there are 5,000 intentions, which is the limit");
  schema::Intention intention;
  intention.set_source(lower(request.source()));
  intention.set_destination(lower(request.destination()));
  intention.set_action(request.action());
  intention.set_description(request.description());
  command.mutable_writes(0)->set_value(intention.SerializeAsString());
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_ITEMS, command));
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::remove(const schema::IntentionWriteRequest& request, const Call&,
                                            schema::GenericReply& reply) {
  schema::LogItems command;
  STEPPE_CO_TRY(*command.add_writes(), intention_row(request));
  if (!core_.store.snapshot().item(kIntentionItems, command.writes(0).id())) co_return endpoint::not_found("intention");
  command.mutable_writes(0)->set_erase(true);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_ITEMS, command));
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::found_authority(const Call& call) {
  // A new cluster makes its keys in its first moments.
  for (int tries = 0; tries < 50 && !core_.keyring->active(); ++tries) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kKeysPause, call.deadline().stop));
  }
  STEPPE_CO_TRY(const tls::MeshAuthority made, tls::make_mesh_authority(Uuid::random(core_.rng).text() + ".consul"));
  schema::ConnectAuthority shown;
  shown.set_certificate(made.certificate);
  shown.set_trust_domain(made.trust_domain);
  schema::LogItems command;
  STEPPE_CO_TRY(*command.add_writes(), core_.keyring->seal_item(kConnectAuthorityItems, kAuthorityId,
                                                                shown.SerializeAsString(), made.key.reveal()));
  command.mutable_writes(0)->set_expected_index(0);  // of two that ask at once, the first wins
  const Outcome<state::Outcome> done = co_await core_.commands.request(schema::LOG_ITEMS, command);
  if (!done.ok() && !core_.store.snapshot().item(kConnectAuthorityItems, kAuthorityId)) co_return done.error();
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::sign(const schema::ConnectSignRequest& request, const Call& call,
                                          schema::ConnectSignReply& reply) {
  if (!request.service().empty() && !is_connect_name(request.service()))
    co_return endpoint::bad_request(std::format("{} is no name for a service", model::go_quoted(request.service())));
  if (!core_.store.snapshot().item(kConnectAuthorityItems, kAuthorityId))
    STEPPE_CO_TRY_VOID(co_await found_authority(call));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto item = snapshot.item(kConnectAuthorityItems, kAuthorityId);
  if (!item) co_return endpoint::no_cluster_leader();
  STEPPE_CO_TRY(const Keyring::Opened opened, core_.keyring->open_item(kConnectAuthorityItems, *item));
  if (!reply.mutable_authority()->ParseFromString(opened.shown))
    co_return endpoint::rpc_error("Connect's authority cannot be read");
  reply.mutable_meta()->set_index(item->create_index());
  if (request.service().empty() || request.public_key().empty()) co_return Outcome<>();
  const tls::MeshAuthority authority{reply.authority().trust_domain(), reply.authority().certificate(), opened.secret};
  const int64_t now = core_.loop.wall().unix_ns;
  reply.set_uri(tls::service_uri(authority.trust_domain, request.datacenter(), request.service()));
  reply.set_valid_after_ns(now - kLeafBackdated.count());
  reply.set_valid_before_ns(now + kLeafLife.count());
  STEPPE_CO_TRY(*reply.mutable_certificate(), tls::sign_service(authority, request.public_key(), reply.uri(),
                                                                {{reply.valid_after_ns()}, {reply.valid_before_ns()}}));
  co_return Outcome<>();
}

io::Task<Outcome<>> ConnectEndpoint::sign_for_node(const schema::ConnectSignRequest& request, const Call& call,
                                                   schema::ConnectSignReply& reply) {
  STEPPE_CO_TRY(const Uuid node_id, parse_id("node", request.node_id()));
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(node_id));
    if (!node || !node->proves(request.secret_id())) co_return endpoint::permission_denied();
    const auto alloc = alloc_offering(snapshot, request.alloc_id(), request.service());
    if (!alloc || alloc->node_id() != node->id()) co_return endpoint::permission_denied();
  }
  co_return co_await sign(request, call, reply);
}

// A workload gets the certificates of its own group. Whoever may submit a job could name a service as it likes.
io::Task<Outcome<>> ConnectEndpoint::sign_for_token(const schema::ConnectSignRequest& request, const Call& call,
                                                    schema::ConnectSignReply& reply) {
  const endpoint::Identity& who = call.identity();
  const endpoint::Workload* workload = who.workload();
  const bool allowed =
      request.service().empty()
          ? workload != nullptr || who.allows_somewhere(endpoint::Capability::kReadJob)
          : who.allows_somewhere(endpoint::Capability::kSubmitJob) ||
                (workload != nullptr && alloc_offering(core_.store.snapshot(), workload->alloc_id, request.service()));
  if (!allowed) co_return endpoint::permission_denied();
  co_return co_await sign(request, call, reply);
}

void ConnectEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return led(core_, *this, member, request, call, reply);
    });
  };
  add.operator()<Method::kIntentionList>(&ConnectEndpoint::list);
  add.operator()<Method::kIntentionApply>(&ConnectEndpoint::apply);
  add.operator()<Method::kIntentionDelete>(&ConnectEndpoint::remove);
  add.operator()<Method::kConnectSignSidecar>(&ConnectEndpoint::sign_for_node);
  add.operator()<Method::kConnectSign>(&ConnectEndpoint::sign_for_token);
}

}  // namespace steppe::server
