#include "agent/server/tenancy/namespace_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/endpoint/edit_conflict.h"
#include "agent/model/quoted.h"
#include "agent/model/validate.h"
#include "agent/schema/codec.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/tenancy/namespace_removal.h"
#include "agent/server/tenancy/quota_rules.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Method;
using endpoint::Outcome;
using endpoint::rpc_error;
using state::Snapshot;
using state::WatchKey;

namespace {

// Of its JSON, whose maps have an order.
std::string hash_of_shown(const endpoint::Message& message) {
  const upgrade::Digest digest = upgrade::sha256(as_bytes(schema::write_json(message)));
  return {reinterpret_cast<const char*>(digest.data()), digest.size()};
}

void hash_namespace(schema::NamespaceView& space) {
  schema::NamespaceView content = space;
  content.clear_create_index();
  content.clear_modify_index();
  space.set_hash(hash_of_shown(content));
}

// What a quota's usage follows from.
uint64_t watch_quota_usage(const Snapshot& snapshot, std::vector<WatchKey>& keys) {
  keys.push_back(WatchKey::whole(state::Table::kAllocs));
  uint64_t index = snapshot.table_index(state::Table::kAllocs);
  for (const std::string_view kind : {tables::kQuotas.name(), tables::kNamespaces.name(), tables::kVariables.name()}) {
    keys.push_back(WatchKey::item(kind, {}));
    index = std::max(index, snapshot.item_index(kind));
  }
  return index;
}

}  // namespace

io::Task<Outcome<>> NamespaceEndpoint::list(const schema::NamespaceRequest& request, const Call& call,
                                            schema::NamespaceListReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(tables::kNamespaces, {})};
    reply.clear_namespaces();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::NamespaceView::descriptor()));
    std::vector<schema::NamespaceView> spaces = all_namespaces(snapshot);
    if (page.reverse()) std::ranges::reverse(spaces);
    for (schema::NamespaceView& space : spaces) {
      if (!space.name().starts_with(request.query().prefix()) || !call.identity().sees_namespace(space.name()))
        continue;
      hash_namespace(space);
      if (page.take(space.name(), [&]() -> const schema::NamespaceView& { return space; }))
        *reply.add_namespaces() = std::move(space);
      if (page.done()) break;
    }
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return snapshot.item_index(tables::kNamespaces);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NamespaceEndpoint::get(const schema::NamespaceRequest& request, const Call& call,
                                           schema::SingleNamespaceReply& reply) {
  if (!call.identity().sees_namespace(request.name()))
    co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, request.name()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::item(tables::kNamespaces, request.name())};
    reply.clear_namespace_();
    auto space = find_namespace(snapshot, request.name());
    if (!space) return snapshot.item_index(tables::kNamespaces);
    hash_namespace(*space);
    *reply.mutable_namespace_() = *std::move(space);
    return reply.namespace_().modify_index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NamespaceEndpoint::upsert(const schema::NamespaceUpsertRequest& request, const Call& call,
                                              schema::GenericReply& reply) {
  schema::NamespaceView space = request.space();
  if (!request.name().empty() && request.name() != space.name())
    co_return bad_request("Namespace name does not match request path");
  if (const std::vector<std::string> errors = check_namespace(space); !errors.empty()) {
    co_return rpc_error(
        std::format("Invalid namespace {}: {}", model::go_quoted(space.name()), model::join_errors(errors)));
  }
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  if (!space.quota().empty() && !find_quota(core_.store.snapshot(), space.quota()))
    co_return rpc_error(std::format("namespace \"{}\" using non-existent quota \"{}\"", space.name(), space.quota()));

  const auto stored = find_namespace(core_.store.snapshot(), space.name());
  if (request.has_cas() &&
      (stored ? request.cas() == 0 || request.cas() != stored->modify_index() : request.cas() != 0))
    co_return endpoint::edit_conflict("namespace", request.cas());

  space.clear_hash();
  space.clear_create_index();
  space.clear_modify_index();

  ItemBatch batch;
  batch.put(tables::kNamespaces, space.name(), space);
  if (!stored) batch.put(tables::kNamespaceStarts, space.name(), std::to_string(core_.loop.wall().unix_ns));
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> NamespaceEndpoint::remove(const schema::DeleteByNameRequest& request, const Call& call,
                                              schema::GenericReply& reply) {
  if (request.name() == "default") co_return rpc_error("can not delete default namespace");
  if (!find_namespace(core_.store.snapshot(), request.name())) co_return rpc_error("namespace not found");
  const std::vector<std::string> on_nodes =
      co_await what_nodes_keep(core_, nodes_, request.name(), call.deadline().stop);
  if (call.deadline().stop.stop_requested()) co_return Error(Code::kCancelled, "not all nodes were asked");

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  auto errors = what_keeps_namespace(core_.store.snapshot(), request.name(), core_.settings.region);
  errors.insert(errors.end(), on_nodes.begin(), on_nodes.end());
  if (!errors.empty()) co_return rpc_error(model::join_errors(errors));

  STEPPE_CO_TRY(const uint64_t index, co_await erase_namespace(core_, request.name()));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> NamespaceEndpoint::list_quotas(const schema::QuotaRequest& request, const Call& call,
                                                   schema::QuotaListReply& reply) {
  const bool usages = call.row().method == Method::kQuotaListQuotaUsages;
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_quotas();
    reply.clear_usages();
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::QuotaSpec::descriptor()));
    const auto order = page.reverse() ? state::Order::kReverse : state::Order::kForward;
    snapshot.each_item(tables::kQuotas, {}, order, [&](const state::ItemView& item) {
      auto quota = item.id().starts_with(request.query().prefix()) ? find_quota(snapshot, item.id()) : std::nullopt;
      if (quota && page.take(item.id(), [&]() -> const schema::QuotaSpec& { return *quota; })) {
        if (usages) *reply.add_usages() = usage_of_quota(snapshot, *quota, core_.settings.region);
        else *reply.add_quotas() = *std::move(quota);
      }
      return !page.done();
    });
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    if (usages) return watch_quota_usage(snapshot, keys);
    keys = {WatchKey::item(tables::kQuotas, {})};
    return snapshot.item_index(tables::kQuotas);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NamespaceEndpoint::get_quota(const schema::QuotaRequest& request, const Call& call,
                                                 schema::SingleQuotaReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_quota();
    reply.clear_usage();
    const auto quota = find_quota(snapshot, request.name());
    if (call.row().method == Method::kQuotaGetQuotaUsage) {
      if (quota) *reply.mutable_usage() = usage_of_quota(snapshot, *quota, core_.settings.region);
      return watch_quota_usage(snapshot, keys);
    }
    keys = {WatchKey::item(tables::kQuotas, request.name())};
    if (quota) *reply.mutable_quota() = *quota;
    return quota ? quota->modify_index() : snapshot.item_index(tables::kQuotas);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NamespaceEndpoint::upsert_quota(const schema::QuotaUpsertRequest& request, const Call& call,
                                                    schema::GenericReply& reply) {
  schema::QuotaSpec quota = request.quota();
  if (!request.name().empty() && request.name() != quota.name())
    co_return bad_request("Quota name does not match request path");
  if (const std::vector<std::string> errors = check_quota(quota); !errors.empty())
    co_return rpc_error(
        std::format("Invalid quota {}: {}", model::go_quoted(quota.name()), model::join_errors(errors)));
  quota.clear_create_index();
  quota.clear_modify_index();
  for (schema::QuotaLimit& limit : *quota.mutable_limits()) {
    schema::QuotaStorage& storage = *limit.mutable_region_limit()->mutable_storage();
    if (storage.variables_mb() == 0) storage.set_variables_mb(limit.variables_limit());
    limit.set_variables_limit(storage.variables_mb());
    limit.clear_hash();
    limit.set_hash(hash_of_shown(limit));
  }
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  co_return co_await ItemBatch().put(tables::kQuotas, quota.name(), quota).commit(core_, *reply.mutable_meta());
}

io::Task<Outcome<>> NamespaceEndpoint::remove_quota(const schema::DeleteByNameRequest& request, const Call& call,
                                                    schema::GenericReply& reply) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  if (!find_quota(core_.store.snapshot(), request.name())) co_return rpc_error("quota specification not found");
  const std::vector<std::string> users = namespaces_under(core_.store.snapshot(), request.name());
  if (!users.empty()) {
    co_return rpc_error(
        std::format("quota \"{}\" can't be removed: namespaces use it: [{}]", request.name(), join(users, " ")));
  }
  co_return co_await ItemBatch().erase(tables::kQuotas, request.name()).commit(core_, *reply.mutable_meta());
}

void NamespaceEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kNamespaceListNamespaces>(&NamespaceEndpoint::list);
  methods.add<Method::kNamespaceGetNamespace>(&NamespaceEndpoint::get);
  methods.add<Method::kNamespaceUpsertNamespaces>(&NamespaceEndpoint::upsert);
  methods.add<Method::kNamespaceDeleteNamespaces>(&NamespaceEndpoint::remove);
  methods.add<Method::kQuotaListQuotaSpecs>(&NamespaceEndpoint::list_quotas);
  methods.add<Method::kQuotaListQuotaUsages>(&NamespaceEndpoint::list_quotas);
  methods.add<Method::kQuotaGetQuotaSpec>(&NamespaceEndpoint::get_quota);
  methods.add<Method::kQuotaGetQuotaUsage>(&NamespaceEndpoint::get_quota);
  methods.add<Method::kQuotaUpsertQuotaSpecs>(&NamespaceEndpoint::upsert_quota);
  methods.add<Method::kQuotaDeleteQuotaSpecs>(&NamespaceEndpoint::remove_quota);
}

}  // namespace steppe::server
