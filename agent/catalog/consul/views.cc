#include "agent/catalog/consul/views.h"

#include <algorithm>
#include <format>

#include "agent/catalog/connect.h"
#include "agent/filter/filter.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

using catalog::Endpoint;

schema::ConsulNode node_of(const schema::ServiceSet& set) {
  schema::ConsulNode out;
  out.set_id(set.node_id());
  out.set_node(set.node_name());
  out.set_address(set.node_address());
  out.set_datacenter(set.datacenter());
  for (const char* kind : {"lan", "wan"}) (*out.mutable_tagged_addresses())[kind] = set.node_address();
  out.set_create_index(set.create_index());
  out.set_modify_index(set.modify_index());
  return out;
}

// Only nodes that are alive are in the catalogue.
schema::ConsulCheck node_check(const schema::ServiceSet& set) {
  schema::ConsulCheck out;
  out.set_node(set.node_name());
  out.set_check_id("serfHealth");
  out.set_name("Serf Health Status");
  out.set_status(std::string(catalog::kPassing));
  out.set_output("The node is ready");
  return out;
}

void add_checks(const Endpoint& endpoint, std::vector<schema::ConsulCheck>& into) {
  for (const schema::CheckState& check : endpoint.service->checks()) {
    schema::ConsulCheck& out = into.emplace_back();
    out.set_node(endpoint.set->node_name());
    out.set_check_id(check.id());
    out.set_name(check.name());
    out.set_status(check.status());
    out.set_notes(check.notes());
    out.set_output(check.output());
    out.set_service_id(endpoint.service->id());
    out.set_service_name(endpoint.service->name());
    *out.mutable_service_tags() = endpoint.service->tags();
    out.set_type(check.type());
    out.set_create_index(endpoint.set->create_index());
    out.set_modify_index(endpoint.set->modify_index());
  }
}

schema::ConsulCatalogEntry catalog_entry(const Endpoint& endpoint) {
  const schema::ConsulService service = service_of(endpoint);
  schema::ConsulCatalogEntry out;
  *out.mutable_node() = node_of(*endpoint.set);
  out.set_service_id(service.id());
  out.set_service_name(service.service());
  *out.mutable_service_tags() = service.tags();
  out.set_service_address(service.address());
  *out.mutable_service_tagged_addresses() = service.tagged_addresses();
  *out.mutable_service_weights() = service.weights();
  *out.mutable_service_meta() = service.meta();
  out.set_service_port(service.port());
  out.set_service_enable_tag_override(service.enable_tag_override());
  out.set_service_kind(service.kind());
  if (service.has_proxy()) *out.mutable_service_proxy() = service.proxy();
  if (service.has_connect()) *out.mutable_service_connect() = service.connect();
  return out;
}

// A region is one datacenter to Consul's users, however its nodes name theirs. Another name selects its nodes.
bool in_datacenter(const View& view, const schema::ServiceSet& set) {
  const std::string wanted = view.query.value("dc");
  return wanted.empty() || wanted == view.self.datacenter() || wanted == set.datacenter();
}

bool is_shown(const View& view, const Endpoint& endpoint) {
  const auto has_tag = [&](const std::string& wanted) {
    return std::ranges::any_of(endpoint.service->tags(),
                               [&](const auto& tag) { return equals_ignoring_case(tag, wanted); });
  };
  // Nodes have no metadata here, so a query by it matches none.
  return endpoint.service->provider() == "consul" && view.may_read(endpoint.set->namespace_()) &&
         in_datacenter(view, *endpoint.set) && std::ranges::all_of(view.query.all("tag"), has_tag) &&
         !view.query.has("node-meta");
}

enum class Reach : uint8_t { kPlain, kConnect };

std::vector<Endpoint> of_service(const View& view, Reach reach = Reach::kPlain) {
  std::vector<Endpoint> out = reach == Reach::kPlain ? view.catalog.named(view.argument)
                                                     : catalog::connect_endpoints(view.catalog, view.argument);
  std::erase_if(out, [&](const Endpoint& endpoint) { return !is_shown(view, endpoint); });
  return out;
}

// Of one node, or without a name of all.
std::vector<Endpoint> of_node(const View& view, std::string_view name) {
  std::vector<Endpoint> out;
  view.catalog.each_endpoint([&](const Endpoint& endpoint) {
    if ((name.empty() || equals_ignoring_case(endpoint.set->node_name(), name)) && is_shown(view, endpoint))
      out.push_back(endpoint);
  });
  return out;
}

template <class Item>
Result<> apply_filter(const View& view, std::vector<Item>& items) {
  if (view.query.value("filter").empty()) return {};
  STEPPE_TRY(filter::Filter filter,
             filter::Filter::make(view.query.value("filter"), *Item::descriptor()).wrap("filter"));
  std::vector<Item> kept;
  for (Item& item : items) {
    STEPPE_TRY(const bool matches, filter.matches(item));
    if (matches) kept.push_back(std::move(item));
  }
  items = std::move(kept);
  return {};
}

// With `key`, an object of the items by that; otherwise an array.
template <class Item>
Result<std::string> show(const View& view, std::vector<Item> items, const std::string& (Item::*key)() const = nullptr) {
  STEPPE_TRY_VOID(apply_filter(view, items));
  std::string text;
  json::Writer out(&text);
  key != nullptr ? out.begin_object() : out.begin_array();
  for (const Item& item : items) {
    if (key != nullptr) out.key((item.*key)());
    schema::write_json(item, &out);
  }
  key != nullptr ? out.end_object() : out.end_array();
  return text;
}

template <class Make>
auto each_as(const std::vector<Endpoint>& endpoints, Make make) {
  std::vector<decltype(make(Endpoint()))> out;
  out.reserve(endpoints.size());
  for (const Endpoint& endpoint : endpoints) out.push_back(make(endpoint));
  return out;
}

std::vector<schema::ConsulCheck> checks_of(const std::vector<Endpoint>& endpoints) {
  std::vector<schema::ConsulCheck> out;
  for (const Endpoint& endpoint : endpoints) add_checks(endpoint, out);
  return out;
}

std::string texts_json(const std::set<std::string>& texts) {
  std::string text;
  json::Writer out(&text);
  out.begin_array();
  for (const std::string& one : texts) out.text(one);
  out.end_array();
  return text;
}

Result<std::string> catalog_services(const View& view) {
  std::vector<schema::ConsulCatalogEntry> entries = each_as(of_node(view, ""), catalog_entry);
  STEPPE_TRY_VOID(apply_filter(view, entries));
  std::map<std::string, std::set<std::string>> tags;
  for (const auto& entry : entries)
    tags[entry.service_name()].insert(entry.service_tags().begin(), entry.service_tags().end());
  std::string text;
  json::Writer out(&text);
  out.begin_object();
  for (const auto& [name, its_tags] : tags) {
    out.key(name);
    out.raw(texts_json(its_tags));
  }
  out.end_object();
  return text;
}

Result<std::string> catalog_nodes(const View& view) {
  std::vector<schema::ConsulNode> nodes;
  for (const schema::ServiceSet* node : view.catalog.nodes()) {
    if (in_datacenter(view, *node) && !view.query.has("node-meta")) nodes.push_back(node_of(*node));
  }
  return show(view, std::move(nodes));
}

template <bool kById>
Result<std::string> catalog_node(const View& view) {
  const schema::ServiceSet* node = view.catalog.node_named(view.argument);
  if (node == nullptr) return std::string("null");
  STEPPE_TRY(const std::string services, show(view, each_as(of_node(view, view.argument), service_of),
                                              kById ? &schema::ConsulService::id : nullptr));
  return std::format(R"({{"Node":{},"Services":{}}})", schema::write_json(node_of(*node)), services);
}

Result<std::string> datacenters(const View& view) {
  std::set<std::string> names = {view.self.datacenter()};
  for (const schema::ServiceSet* node : view.catalog.nodes()) names.insert(node->datacenter());
  return texts_json(names);
}

template <Reach kReach>
Result<std::string> health_service(const View& view) {
  const bool passing =
      view.query.has("passing") && view.query.value("passing") != "false" && view.query.value("passing") != "0";
  std::vector<schema::ConsulHealthEntry> entries;
  for (const Endpoint& endpoint : of_service(view, kReach)) {
    if (passing && endpoint.status() != catalog::kPassing) continue;
    schema::ConsulHealthEntry& entry = entries.emplace_back();
    *entry.mutable_node() = node_of(*endpoint.set);
    *entry.mutable_service() = service_of(endpoint);
    *entry.add_checks() = node_check(*endpoint.set);
    for (schema::ConsulCheck& check : checks_of({endpoint})) *entry.add_checks() = std::move(check);
  }
  return show(view, std::move(entries));
}

std::vector<schema::ConsulCheck> checks_on(const View& view, std::string_view name) {
  std::vector<schema::ConsulCheck> checks = checks_of(of_node(view, name));
  for (const schema::ServiceSet* node : view.catalog.nodes()) {
    if (name.empty() || equals_ignoring_case(node->node_name(), name)) checks.push_back(node_check(*node));
  }
  return checks;
}

Result<std::string> health_state(const View& view) {
  std::vector<schema::ConsulCheck> checks = checks_on(view, "");
  if (view.argument != "any") std::erase_if(checks, [&](const auto& check) { return check.status() != view.argument; });
  return show(view, std::move(checks));
}

Result<std::string> agent_self(const View& view) {
  const auto quoted = [](std::string_view text) {
    std::string out;
    json::append_quoted(&out, text);
    return out;
  };
  return std::format(
      R"({{"Config":{{"Datacenter":{0},"PrimaryDatacenter":{0},"NodeName":{1},"NodeID":{2},"Server":false,)"
      R"("Version":"{4}","Revision":"steppe"}},"DebugConfig":{{}},"Meta":{{}},"Stats":{{}},)"
      R"("Member":{{"Name":{1},"Addr":{3},"Status":1,"Tags":{{"dc":{0},"role":"node"}}}}}})",
      quoted(view.self.datacenter()), quoted(view.self.node()), quoted(view.self.id()), quoted(view.self.address()),
      kVersion);
}

Result<std::string> agent_service(const View& view) {
  for (const Endpoint& endpoint : of_node(view, view.self.node())) {
    if (endpoint.service->id() == view.argument) return schema::write_json(service_of(endpoint));
  }
  return {Code::kNotFound, "unknown service ID: " + view.argument};
}

Result<std::string> leader(const View& view) {
  const auto found = std::ranges::find(view.catalog.servers, true, &schema::CatalogServer::leader);
  std::string text;
  json::append_quoted(&text, found == view.catalog.servers.end() ? "" : found->rpc_address());
  return text;
}

Result<std::string> peers(const View& view) {
  std::set<std::string> addresses;
  for (const schema::CatalogServer& server : view.catalog.servers) addresses.insert(server.rpc_address());
  return texts_json(addresses);
}

constexpr ReadRoute kReadRoutes[] = {
    {"/v1/catalog/services", false, catalog_services},
    {"/v1/catalog/service/", true, [](const View& v) { return show(v, each_as(of_service(v), catalog_entry)); }},
    {"/v1/catalog/nodes", false, catalog_nodes},
    {"/v1/catalog/node/", false, catalog_node<true>},
    {"/v1/catalog/node-services/", false, catalog_node<false>},
    {"/v1/catalog/datacenters", false, datacenters},
    {"/v1/health/service/", true, health_service<Reach::kPlain>},
    {"/v1/health/connect/", false, health_service<Reach::kConnect>},
    {"/v1/catalog/connect/", false,
     [](const View& v) { return show(v, each_as(of_service(v, Reach::kConnect), catalog_entry)); }},
    {"/v1/health/checks/", true, [](const View& v) { return show(v, checks_of(of_service(v))); }},
    {"/v1/health/node/", false, [](const View& v) { return show(v, checks_on(v, v.argument)); }},
    {"/v1/health/state/", false, health_state},
    {"/v1/agent/self", false, agent_self},
    {"/v1/agent/services", false,
     [](const View& v) { return show(v, each_as(of_node(v, v.self.node()), service_of), &schema::ConsulService::id); }},
    {"/v1/agent/service/", false, agent_service},
    {"/v1/agent/checks", false,
     [](const View& v) { return show(v, checks_of(of_node(v, v.self.node())), &schema::ConsulCheck::check_id); }},
    {"/v1/status/leader", false, leader},
    {"/v1/status/peers", false, peers},
};

}  // namespace

schema::ConsulService service_of(const Endpoint& endpoint) {
  const schema::ServiceInstance& service = *endpoint.service;
  schema::ConsulService out;
  out.set_id(service.id());
  out.set_service(service.name());
  *out.mutable_tags() = service.tags();
  out.set_address(service.address());
  for (const auto& [tag, address] : service.tagged_addresses()) {
    (*out.mutable_tagged_addresses())[tag].set_address(address);
    (*out.mutable_tagged_addresses())[tag].set_port(service.port());
  }
  *out.mutable_meta() = service.meta();
  out.set_port(service.port());
  out.mutable_weights()->set_passing(service.passing_weight());
  out.mutable_weights()->set_warning(service.warning_weight());
  out.set_enable_tag_override(service.enable_tag_override());
  if (service.connect_service() == service.name()) {
    out.mutable_connect()->set_native(true);
  } else if (!service.connect_service().empty()) {
    out.set_kind("connect-proxy");
    out.mutable_proxy()->set_destination_service_name(service.connect_service());
  }
  out.set_create_index(endpoint.set->create_index());
  out.set_modify_index(endpoint.set->modify_index());
  return out;
}

Result<std::string> show_service_health(const View& view) { return health_service<Reach::kPlain>(view); }
Result<std::string> show_services(const View& view) { return catalog_services(view); }
Result<std::string> show_node(const View& view) { return catalog_node<true>(view); }
Result<std::string> show_nodes(const View& view) { return catalog_nodes(view); }
Result<std::string> show_datacenters(const View& view) { return datacenters(view); }

const ReadRoute* find_read_route(std::string_view path) {
  for (const ReadRoute& route : kReadRoutes) {
    if (route.path.ends_with('/') ? path.starts_with(route.path) && path != route.path : path == route.path)
      return &route;
  }
  return nullptr;
}

}  // namespace steppe::consul
