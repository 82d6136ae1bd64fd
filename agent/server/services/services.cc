#include "agent/server/services/services.h"

#include <format>

#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/query.h"
#include "agent/server/services/service_rows.h"
#include "agent/services/catalog/node_checks.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::Method;
using endpoint::Outcome;

constexpr int kMostErasedAtOnce = 1000;

// A node says which services there are. Whose they are, the state says.
std::optional<schema::ServiceSet> as_stored(const state::Snapshot& snapshot, const state::NodeView& node,
                                            const schema::ServiceSet& sent) {
  schema::ServiceSet out;
  out.set_id(sent.id());
  out.set_node_id(node.id().text());
  out.set_datacenter(std::string(node.datacenter()));
  out.set_namespace_("default");
  // Its node tells the owner of a set that is too large. The other sets of the report are taken.
  if (sent.ByteSizeLong() <= catalog::kLargestServiceSet) *out.mutable_services() = sent.services();
  if (sent.id().starts_with(std::format("{}{}/", catalog::kNodePrefix, out.node_id()))) return out;
  const auto id = AllocId::parse(sent.id());
  const auto alloc = id.ok() && id->text() == sent.id() ? snapshot.alloc(*id) : std::nullopt;
  if (!alloc || alloc->terminal() || alloc->node_id() != node.id()) return std::nullopt;
  out.set_namespace_(std::string(alloc->ns()));
  out.set_job_id(std::string(alloc->job_id()));
  return out;
}

}  // namespace

// The row has asked for submit-job.
io::Task<Outcome<>> Services::allow_probe(const schema::CatalogAccess& request, const Call& call,
                                          schema::CatalogAccess&) {
  STEPPE_CO_TRY(const Uuid node_id, parse_id("node", request.probing_node()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto node = snapshot.node(NodeId(node_id));
  if (!node) co_return endpoint::not_found("node");

  const std::string pool = node->decode().node_pool();
  if (namespace_admits_pool(snapshot, call.space(), pool)) co_return Outcome<>();
  co_return Error(Code::kDenied, std::format("Permission denied: jobs of the namespace \"{}\" cannot run in the node "
                                             "pool \"{}\", so this node takes only TTL checks",
                                             call.space(), pool));
}

io::Task<Outcome<>> Services::report(const schema::CatalogReportRequest& request, const Call&,
                                     schema::GenericReply& reply) {
  STEPPE_CO_TRY(const Uuid node_id, parse_id("node", request.node_id()));
  ServiceWrites::Sets sets;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(node_id));
    if (!node || !node->proves(request.secret_id())) co_return endpoint::permission_denied();
    reply.mutable_meta()->set_index(snapshot.index());
    for (const schema::ServiceSet& sent : request.sets()) {
      if (auto set = as_stored(snapshot, *node, sent)) sets.insert_or_assign(sent.id(), *std::move(set));
    }
  }
  if (sets.empty()) co_return Outcome<>();

  STEPPE_CO_TRY(const uint64_t index, co_await writes_.store(std::move(sets)));
  if (index != 0) reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> Services::remove(const schema::ServiceDeleteRequest& request, const Call& call,
                                     schema::GenericReply& reply) {
  ItemBatch batch;
  for (const catalog::Endpoint& endpoint : catalog_.at(core_.store.snapshot()).named(request.name())) {
    if (endpoint.service->id() != request.id() || endpoint.set->namespace_() != call.space()) continue;
    if (endpoint.set->of_agent()) co_return endpoint::bad_request("an agent's own service ends with that agent");

    schema::ServiceSet rest = *endpoint.set;
    catalog::drop_inherited_checks(rest);
    rest.clear_node_name();
    rest.clear_node_address();
    auto& services = *rest.mutable_services();
    services.erase(std::ranges::find(services, request.id(), &schema::ServiceInstance::id));
    add_services_write(batch, std::move(rest));
    batch.if_index(endpoint.set->modify_index());
  }
  if (batch.empty()) co_return endpoint::not_found("service registration");
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

void Services::find_garbage(const state::Snapshot& snapshot, std::string_view prefix) {
  snapshot.each_item(tables::kServices, prefix, state::Order::kForward, [&](const state::ItemView& item) {
    if (!item.id().starts_with(prefix)) return false;
    if (!has_owner(snapshot, item.id())) garbage_.emplace(item.id());
    return true;
  });
  if (!garbage_.empty()) core_.duties.wake(Duty::kServices);
}

void Services::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  keys_.applied(before, after, outcome);
  if (core_.leader) session_clocks_.applied(after, outcome);

  std::vector<state::WatchKey> keys;
  for (const std::string& name : catalog_.applied(before, after, outcome)) keys.push_back(catalog_watch(name));
  if (names_.applied(before, after, outcome)) keys.push_back(name_rules_watch());
  if (!keys.empty()) core_.store.watches().fire(outcome.index, keys);
  if (!core_.leader || after.item_index(tables::kServices) == 0) return;
  if (outcome.log_type == schema::LOG_RESTORE) find_garbage(after, "");
  for (const state::Change& change : outcome.changes) {
    if (change.table == state::Table::kAllocs && !has_owner(after, change.id.text()))
      find_garbage(after, change.id.text());
    if (change.table == state::Table::kNodes) find_garbage(after, std::string(catalog::kNodePrefix) + change.id.text());
    const bool own = change.table == state::Table::kItems && state::kind_of_item(change.key) == tables::kServices;
    if (own && change.key.size() > tables::kServices.name().size() + 1)
      find_garbage(after, change.key.substr(tables::kServices.name().size() + 1));
  }
}

Services::Done Services::erase_garbage(DutyPass& pass) {
  const state::Snapshot snapshot = core_.store.snapshot();
  std::set<std::string> taken;
  ItemBatch batch;
  while (!garbage_.empty() && batch.size() < kMostErasedAtOnce) {
    const std::string& id = *taken.insert(garbage_.extract(garbage_.begin())).position;
    if (snapshot.item(tables::kServices, id) && !has_owner(snapshot, id)) batch.erase(tables::kServices, id);
  }
  if (batch.empty()) co_return endpoint::Outcome<>();

  const auto erased = co_await batch.commit(core_);
  if (!erased.ok()) {
    garbage_.merge(taken);
    co_return erased.error();
  }

  if (!garbage_.empty()) pass.again_in(Duration::zero());
  co_return endpoint::Outcome<>();
}

void Services::lead() {
  find_garbage(core_.store.snapshot(), "");
  core_.duties.start(Duty::kServices, std::bind_front(&Services::erase_garbage, this));

  session_clocks_.start();
  core_.duties.start(Duty::kSessions, std::bind_front(&SessionClocks::end_due, &session_clocks_));
}

void Services::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kServiceList>(&Services::list);
  methods.add<Method::kServiceGet>(&Services::get);
  methods.add<Method::kServiceDelete>(&Services::remove);
  methods.add<Method::kJobServices>(&Services::of_job);
  methods.add<Method::kAllocServices>(&Services::of_alloc);
  methods.add<Method::kCatalogReport>(&Services::report);
  methods.add<Method::kCatalogWatch>(&Services::watch);
  methods.add<Method::kCatalogProbe>(&Services::allow_probe);
  keys_.add_methods(dispatcher);
  sessions_.add_methods(dispatcher);
  connect_.add_methods(dispatcher);
}

}  // namespace steppe::server
