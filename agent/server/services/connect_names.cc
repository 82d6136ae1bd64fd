#include "agent/server/services/connect_names.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/quoted.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/services/service_rows.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using tables::kBindingSwitch;

constexpr size_t kLongestServiceName = 63;

// An empty value erases the row.
ItemBatch& add_binding(ItemBatch& batch, std::string_view name, std::string_view value) {
  if (value.empty()) return batch.erase(tables::kConnectNames, lower(name));
  return batch.put(tables::kConnectNames, lower(name), std::string(value));
}

std::map<std::string, std::set<std::string>> namespaces_by_running_name(const state::Snapshot& snapshot) {
  std::map<std::string, std::set<std::string>> found;
  snapshot.each_item(tables::kServices, "", state::Order::kForward, [&](const state::ItemView& item) {
    const std::optional<schema::ServiceSet> set = stored_services(snapshot, item.id());
    if (!set || !has_owner(snapshot, item.id())) return true;

    for (const schema::ServiceInstance& service : set->services()) {
      if (is_connect_name(service.connect_service())) found[lower(service.connect_service())].insert(set->namespace_());
    }
    return true;
  });
  return found;
}

Outcome<> bind_running_names(const state::Snapshot& snapshot, ItemBatch& batch) {
  for (const auto& [name, spaces] : namespaces_by_running_name(snapshot)) {
    if (namespace_of_name(snapshot, name)) continue;
    if (spaces.size() > 1) {
      return endpoint::bad_request(std::format(
          "the service \"{0}\" runs in the namespaces {1}: rename one, or choose with `steppe connect name bind {0} "
          "NAMESPACE`",
          name, join({spaces.begin(), spaces.end()}, " and ")));
    }
    add_binding(batch, name, *spaces.begin());
  }
  return {};
}

}  // namespace

bool is_connect_name(std::string_view name) {
  return !name.empty() && name.size() <= kLongestServiceName && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '.';
  });
}

bool binds_names(const state::Snapshot& snapshot) {
  return snapshot.item(tables::kConnectNames, kBindingSwitch).has_value();
}

std::optional<std::string> namespace_of_name(const state::Snapshot& snapshot, std::string_view service) {
  return tables::kConnectNames.find(snapshot, lower(service));
}

void list_bindings(const state::Snapshot& snapshot, schema::ConnectStatusReply& reply) {
  reply.set_binds_names(binds_names(snapshot));
  snapshot.each_item(tables::kConnectNames, "", state::Order::kForward, [&](const state::ItemView& item) {
    if (is_connect_name(item.id())) (*reply.mutable_names())[std::string(item.id())] = item.value();
    return true;
  });
}

Outcome<ItemBatch> claim_name(const state::Snapshot& snapshot, std::string_view service, std::string_view space) {
  ItemBatch batch;
  if (!binds_names(snapshot) || !is_connect_name(service)) return batch;

  const std::optional<std::string> owner = namespace_of_name(snapshot, service);
  if (owner && *owner != space) {
    return endpoint::bad_request(std::format(
        "the service name \"{0}\" belongs to another namespace: rename the service, or have an operator run `steppe "
        "connect name bind {0} {1}`",
        service, space));
  }

  if (!owner) add_binding(batch, service, space).if_index(0);
  return batch;
}

Outcome<ItemBatch> change_bindings(const state::Snapshot& snapshot, const schema::ConnectBindRequest& request) {
  if (request.has_enabled() == !request.service().empty())
    return endpoint::bad_request("give either Enabled, or a Service and its Owner");

  ItemBatch batch;
  if (request.has_enabled()) {
    if (request.enabled()) STEPPE_TRY_VOID(bind_running_names(snapshot, batch));
    add_binding(batch, kBindingSwitch, request.enabled() ? "on" : "");
    return batch;
  }

  if (!is_connect_name(request.service()))
    return endpoint::bad_request(std::format("{} is no name for a service", model::go_quoted(request.service())));
  if (request.owner().empty() && !namespace_of_name(snapshot, request.service())) return endpoint::not_found("binding");
  if (!request.owner().empty() && !find_namespace(snapshot, request.owner())) return endpoint::not_found("namespace");

  add_binding(batch, request.service(), request.owner());
  return batch;
}

}  // namespace steppe::server
