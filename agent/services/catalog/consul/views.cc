#include "agent/services/catalog/consul/views.h"

#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "agent/services/catalog/connect.h"
#include "agent/services/catalog/consul/filters.h"
#include "agent/services/catalog/consul/objects.h"
#include "agent/services/catalog/login_hashes.h"
#include "agent/services/catalog/node_checks.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

using catalog::Endpoint;

// A server that is no client has no set of a node.
const schema::ServiceSet& node_set_of(const View& view, const schema::ServiceSet& set) {
  const schema::ServiceSet* node = view.catalog.find(catalog::node_set_id(set.node_id()));
  return node == nullptr ? set : *node;
}

schema::ConsulNode shown_node(const View& view, const schema::ServiceSet& set) {
  schema::ConsulNode out = node_of(set);
  if (view.reads_node_meta) *out.mutable_meta() = node_set_of(view, set).node_meta();
  return out;
}

// ?node-meta=KEY:VALUE, any number of times.
bool has_node_meta(const View& view, const schema::ServiceSet& set) {
  return std::ranges::all_of(view.query.all("node-meta"), [&](const std::string& pair) {
    const size_t colon = pair.find(':');
    const auto& meta = node_set_of(view, set).node_meta();
    const auto found = meta.find(pair.substr(0, colon));
    return view.reads_node_meta && found != meta.end() &&
           found->second == (colon == std::string::npos ? "" : pair.substr(colon + 1));
  });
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
  return endpoint.service->provider() == "consul" && view.may_read(endpoint.set->namespace_()) &&
         in_datacenter(view, *endpoint.set) && std::ranges::all_of(view.query.all("tag"), has_tag) &&
         has_node_meta(view, *endpoint.set);
}

// Comes before any filter, by which a hash could be guessed piece by piece.
Endpoint as_readable(const View& view, const Endpoint& endpoint) {
  if (!view.may_read_hashes || !catalog::hides_hashes(view.catalog.name_rules) ||
      view.may_read_hashes(endpoint.set->namespace_()) ||
      std::ranges::none_of(endpoint.service->tags(), catalog::is_login_tag))
    return endpoint;

  schema::ServiceInstance& copy = view.without_hashes.emplace_back(*endpoint.service);
  catalog::hide_hashes(*copy.mutable_tags());
  return {endpoint.set, &copy};
}

enum class Reach : uint8_t { kPlain, kConnect };

std::vector<Endpoint> of_service(const View& view, Reach reach = Reach::kPlain) {
  std::vector<Endpoint> out = reach == Reach::kPlain ? view.catalog.named_for(view.argument, view.asker)
                                                     : catalog::connect_endpoints(view.catalog, view.argument);
  for (Endpoint& endpoint : out) endpoint = as_readable(view, endpoint);
  std::erase_if(out, [&](const Endpoint& endpoint) { return !is_shown(view, endpoint); });
  return out;
}

// Of one node, or without a name of all.
std::vector<Endpoint> of_node(const View& view, std::string_view name) {
  std::vector<Endpoint> out;
  view.catalog.each_endpoint([&](const Endpoint& listed) {
    const Endpoint endpoint = as_readable(view, listed);
    if ((name.empty() || equals_ignoring_case(endpoint.set->node_name(), name)) && is_shown(view, endpoint) &&
        view.catalog.here.reaches(endpoint))
      out.push_back(endpoint);
  });
  return out;
}

template <class Item>
Result<> apply_filter(const View& view, std::vector<Item>& items) {
  if (view.query.value("filter").empty()) return {};
  STEPPE_TRY(filter::Filter filter, make_filter(view.query.value("filter"), *Item::descriptor()).wrap("filter"));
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

std::vector<schema::ConsulCheck> checks_of(const View& view, const std::vector<Endpoint>& endpoints) {
  std::vector<schema::ConsulCheck> out;
  for (const Endpoint& endpoint : endpoints)
    std::ranges::move(checks_of_service(endpoint, node_set_of(view, *endpoint.set)), std::back_inserter(out));
  return out;
}

std::vector<schema::ConsulCatalogEntry> entries_of(const View& view, const std::vector<Endpoint>& endpoints) {
  return each_as(endpoints, [&](const Endpoint& one) { return catalog_entry_of(one, shown_node(view, *one.set)); });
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
  std::vector<schema::ConsulCatalogEntry> entries = entries_of(view, of_node(view, ""));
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
    if (in_datacenter(view, *node) && has_node_meta(view, *node)) nodes.push_back(shown_node(view, *node));
  }
  return show(view, std::move(nodes));
}

template <bool kById>
Result<std::string> catalog_node(const View& view) {
  const schema::ServiceSet* node = view.catalog.node_named(view.argument);
  if (node == nullptr) return std::string("null");
  STEPPE_TRY(const std::string services, show(view, each_as(of_node(view, view.argument), service_of),
                                              kById ? &schema::ConsulService::id : nullptr));
  return std::format(R"({{"Node":{},"Services":{}}})", schema::write_json(shown_node(view, *node)), services);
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
    *entry.mutable_node() = shown_node(view, *endpoint.set);
    *entry.mutable_service() = service_of(endpoint);
    for (schema::ConsulCheck& check : checks_of_node(node_set_of(view, *endpoint.set)))
      *entry.add_checks() = std::move(check);
    for (schema::ConsulCheck& check : checks_of(view, {endpoint})) *entry.add_checks() = std::move(check);
  }
  return show(view, std::move(entries));
}

std::vector<schema::ConsulCheck> checks_on(const View& view, std::string_view name) {
  std::vector<schema::ConsulCheck> checks = checks_of(view, of_node(view, name));
  for (const schema::ServiceSet* node : view.catalog.nodes()) {
    if ((name.empty() || equals_ignoring_case(node->node_name(), name)) && has_node_meta(view, *node))
      std::ranges::move(checks_of_node(*node), std::back_inserter(checks));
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
  const schema::ServiceSet* own = view.catalog.find(catalog::node_set_id(view.self.id()));
  const schema::ConsulNode node = own == nullptr ? view.self : shown_node(view, *own);

  return std::format(
      R"({{"Config":{{"Datacenter":{0},"PrimaryDatacenter":{0},"NodeName":{1},"NodeID":{2},"Server":false,)"
      R"("Version":"{4}","Revision":"steppe"}},"DebugConfig":{{}},"Meta":{5},"Stats":{{}},)"
      R"("Member":{{"Name":{1},"Addr":{3},"Status":1,"Tags":{{"dc":{0},"role":"node"}}}}}})",
      quoted(view.self.datacenter()), quoted(view.self.node()), quoted(view.self.id()), quoted(view.self.address()),
      kVersion, schema::write_field_json(node, *node.GetDescriptor()->FindFieldByName("meta")));
}

// As in Consul, what the servers keep about an agent is not among its own services and checks.
Result<std::string> agent_services(const View& view) {
  std::vector<Endpoint> own = of_node(view, view.self.node());
  std::erase_if(own, [](const Endpoint& one) { return one.set->of_agent() && one.service->name() == "consul"; });
  return show(view, each_as(own, service_of), &schema::ConsulService::id);
}

Result<std::string> agent_checks(const View& view) {
  std::vector<schema::ConsulCheck> checks = checks_on(view, view.self.node());
  std::erase_if(checks, [](const schema::ConsulCheck& check) { return check.check_id() == catalog::kNodeHealthCheck; });
  return show(view, std::move(checks), &schema::ConsulCheck::check_id);
}

// An agent that is both comes once, as a server: its set as a client sorts first.
Result<std::string> agent_members(const View& view) {
  const bool wan = view.query.has("wan");
  std::map<std::string, schema::ConsulMember> by_id;
  for (const auto& [id, set] : view.catalog.sets()) {
    if (!set.of_agent() || set.services().empty()) continue;
    const schema::ServiceInstance& last = *set.services().rbegin();
    const bool server = last.name() == "consul";
    if (wan && !server) continue;

    schema::ConsulMember& member = by_id[set.node_id()];
    member.set_name(wan ? set.node_name() + "." + set.datacenter() : set.node_name());
    member.set_address(Endpoint{&set, &last}.address());
    member.set_port(last.port());
    member.set_status(1);

    auto& tags = *member.mutable_tags();
    tags["role"] = server ? "consul" : "node";
    tags["dc"] = set.datacenter();
    tags["id"] = set.node_id();
    tags["build"] = std::format("{}:steppe", kVersion);
    tags["vsn"] = "2";
    if (server) tags["port"] = std::to_string(last.port());
  }

  std::vector<schema::ConsulMember> members;
  members.reserve(by_id.size());
  for (auto& [id, member] : by_id) members.push_back(std::move(member));
  return show(view, std::move(members));
}

schema::ConsulServiceHealth health_of(const View& view, const Endpoint& endpoint) {
  schema::ConsulServiceHealth out;
  *out.mutable_service() = service_of(endpoint);
  for (schema::ConsulCheck& check : checks_of(view, {endpoint})) *out.add_checks() = std::move(check);
  for (schema::ConsulCheck& check : checks_of_node(node_set_of(view, *endpoint.set))) {
    if (check.check_id() != catalog::kNodeHealthCheck) *out.add_checks() = std::move(check);
  }

  const bool maintained =
      std::ranges::contains(out.checks(), std::string_view("maintenance"), &schema::ConsulCheck::type);
  out.set_aggregated_status(std::string(maintained ? "maintenance" : endpoint.status()));
  return out;
}

// `argument` is "id/ID" or "name/NAME".
std::vector<Endpoint> of_agent_health(const View& view) {
  std::vector<Endpoint> own = of_node(view, view.self.node());
  std::erase_if(own, [&](const Endpoint& one) {
    return view.argument != "id/" + one.service->id() && view.argument != "name/" + one.service->name();
  });
  return own;
}

int agent_health_code(const View& view) {
  const std::vector<Endpoint> own = of_agent_health(view);
  if (std::ranges::contains(own, catalog::kCritical, &Endpoint::status)) return 503;
  return std::ranges::contains(own, catalog::kWarning, &Endpoint::status) ? 429 : 200;
}

Result<std::string> agent_health(const View& view) {
  auto found = each_as(of_agent_health(view), [&](const Endpoint& one) { return health_of(view, one); });
  if (found.empty()) return {Code::kNotFound, "this node has no service with the " + view.argument};
  if (view.argument.starts_with("id/")) return schema::write_json(found.front());
  return show(view, std::move(found));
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
    {"/v1/catalog/service/", true, [](const View& v) { return show(v, entries_of(v, of_service(v))); }},
    {"/v1/catalog/nodes", false, catalog_nodes},
    {"/v1/catalog/node/", false, catalog_node<true>},
    {"/v1/catalog/node-services/", false, catalog_node<false>},
    {"/v1/catalog/datacenters", false, datacenters},
    {"/v1/health/service/", true, health_service<Reach::kPlain>},
    {"/v1/health/connect/", false, health_service<Reach::kConnect>},
    {"/v1/catalog/connect/", false,
     [](const View& v) { return show(v, entries_of(v, of_service(v, Reach::kConnect))); }},
    {"/v1/health/checks/", true, [](const View& v) { return show(v, checks_of(v, of_service(v))); }},
    {"/v1/health/node/", false, [](const View& v) { return show(v, checks_on(v, v.argument)); }},
    {"/v1/health/state/", false, health_state},
    {"/v1/agent/self", false, agent_self},
    {"/v1/agent/services", false, agent_services},
    {"/v1/agent/service/", false, agent_service},
    {"/v1/agent/checks", false, agent_checks},
    {"/v1/agent/members", false, agent_members},
    {"/v1/agent/health/service/", false, agent_health, agent_health_code},
    {"/v1/status/leader", false, leader},
    {"/v1/status/peers", false, peers},
};

}  // namespace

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
