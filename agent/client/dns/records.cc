#include "agent/client/dns/records.h"

#include <algorithm>

#include "agent/lib/resolver/resolver.h"
#include "agent/services/catalog/connect.h"
#include "agent/services/catalog/dns/message.h"
#include "agent/services/catalog/dns/zone.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/stream.h"

namespace steppe::client {
namespace {

using dns::Record;

// Consul answers with the tagged address of the family that is asked for.
std::string address_of_other_family(const catalog::Endpoint& endpoint) {
  const auto& tagged = endpoint.service->tagged_addresses();
  const auto found = tagged.find(endpoint.address().contains(':') ? "lan_ipv4" : "lan_ipv6");
  if (found == tagged.end()) return "";

  const Result<io::Address> with_port = io::Address::parse(found->second);
  const bool has_port = with_port.ok() && with_port->text() == found->second;
  return has_port ? with_port->ip : found->second;
}

bool is_of_other_namespace(const schema::ServiceSet& set) {
  return !set.namespace_().empty() && set.namespace_() != "default";
}

Record::Origin origin_of(const catalog::Endpoint& endpoint) {
  if (endpoint.set->of_agent()) return Record::Origin::kAgent;
  return endpoint.from_outside() ? Record::Origin::kApi : Record::Origin::kJob;
}

// Consul's services share one space of names. Those of the nomad provider are their namespace's own.
Record record_of(const catalog::Endpoint& endpoint) {
  const schema::ServiceInstance& service = *endpoint.service;
  const std::string_view status = endpoint.status();
  const int64_t weight = status == catalog::kWarning ? service.warning_weight() : service.passing_weight();

  Record record{.origin = origin_of(endpoint),
                .healthy = status != catalog::kCritical,
                .needs_namespace = service.provider() == "nomad" && endpoint.set->namespace_() != "default",
                .port = static_cast<uint16_t>(service.port()),
                .weight = static_cast<uint16_t>(weight),
                .name = lower(service.name()),
                .address = lower(endpoint.address()),
                .other_address = address_of_other_family(endpoint),
                .space = lower(endpoint.set->namespace_()),
                .datacenter = lower(endpoint.set->datacenter()),
                .node_local = service.node_local()};
  for (const std::string& tag : service.tags()) {
    if (!dns::wire_name(tag).empty() && !tag.contains('\n')) record.tags += lower(tag) + '\n';
  }

  // Agents and tasks send their tokens to these names, so another namespace neither gets them nor hides the agents.
  if (is_of_other_namespace(*endpoint.set) &&
      (record.name == "consul" || record.name == "nomad" || record.name == "nomad-client")) {
    record.origin = Record::Origin::kAgent;
    record.needs_namespace = true;
  }
  return record;
}

}  // namespace

std::vector<Record> dns_records(const schema::ServiceSet& set, const catalog::Standpoint& here) {
  if (set.services().empty()) {
    return {{.kind = Record::Kind::kNode,
             .name = lower(set.node_name()),
             .address = set.node_address(),
             .datacenter = lower(set.datacenter())}};
  }

  std::vector<Record> records;
  for (const schema::ServiceInstance& service : set.services()) {
    // An instance out of reach still says that its namespace has the name.
    records.push_back(record_of({&set, &service}));
    if (!here.reaches({&set, &service})) records.back().healthy = false;
    if (service.connect_service().empty()) continue;

    records.push_back({.kind = Record::Kind::kVirtual,
                       .name = lower(service.connect_service()),
                       .address = catalog::virtual_address(service.connect_service())});
  }
  return records;
}

std::vector<Record> dns_records_of_rules(const schema::NameRules& rules) {
  // UPGRADE-FROM(0.3.0): its DNS process, which outlives its agent, puts own names first only with this record.
  std::vector<Record> records{{.kind = Record::Kind::kDeclared}};
  for (const schema::SharedName& shared : rules.shared()) {
    for (const std::string& space : shared.namespaces())
      records.push_back({.kind = Record::Kind::kDeclared, .name = shared.name(), .space = lower(space)});
  }
  return records;
}

void add_dns_records(const network::Attachment& attachment, const std::string& space, std::vector<Record>& records) {
  if (attachment.ipv4.size == 0 || attachment.spec.mode == network::Mode::kCni) return;
  const std::string address = attachment.ipv4.text();

  Record task{.kind = Record::Kind::kTask, .name = address, .space = lower(space)};
  for (const std::string& network : attachment.spec.member.networks) task.tags += network + '\n';
  task.asks_networks_in_turn = attachment.spec.member.is_like_docker;
  task.is_internal = attachment.spec.member.is_internal;
  task.upstreams = attachment.spec.member.name_servers;
  records.push_back(std::move(task));

  const std::string ipv6 = attachment.ipv6.size == 0 ? "" : attachment.ipv6.text();
  for (const std::string& name : attachment.spec.member.names)
    records.push_back({.kind = Record::Kind::kPeer, .name = name, .address = address, .other_address = ipv6});
}

// Servers know each other by their RPC addresses alone. By default the three ports follow each other.
std::vector<Record> dns_records_of_servers(const catalog::Catalog& catalog) {
  std::vector<Record> records;
  for (const schema::CatalogServer& server : catalog.servers) {
    const io::Address at = or_default(io::Address::parse(server.rpc_address()));
    if (at.ip.empty()) continue;

    for (const auto& [tags, offset] : {std::pair{"http\n", -1}, {"rpc\n", 0}, {"serf\n", 1}}) {
      records.push_back({.origin = Record::Origin::kServerList,
                         .port = static_cast<uint16_t>(at.port + offset),
                         .name = "nomad",
                         .address = at.ip,
                         .tags = tags});
    }
  }
  return records;
}

// The table gets only the sets that a part of the name may mean.
std::string catalog_address(const catalog::Catalog& catalog, std::string_view name, Rng& rng) {
  dns::Table table;
  table.put(kServerListSet, dns_records_of_servers(catalog));
  for (const std::string_view label : split(name, '.')) {
    for (const catalog::Endpoint& endpoint : catalog.named(label.starts_with('_') ? label.substr(1) : label))
      table.put(endpoint.set->id(), dns_records(*endpoint.set, catalog.here));
  }
  if (const schema::ServiceSet* node = catalog.node_named(name.substr(0, lower(name).rfind(".node."))))
    table.put(node->id(), dns_records(*node));

  return dns::address_of(table, name, rng);
}

std::string trusted_address(const catalog::Catalog& catalog, std::string_view name, Rng& rng) {
  const auto is_contested = [&](std::string_view label) {
    return std::ranges::any_of(catalog.named(label.starts_with('_') ? label.substr(1) : label),
                               [](const catalog::Endpoint& one) { return is_of_other_namespace(*one.set); });
  };
  const std::string full_name = resolver::name_in_namespace(name, "NAMESPACE");
  const bool lacks_namespace = !full_name.empty() || (name.starts_with('_') && !lower(name).contains(".ns."));
  const std::vector<std::string_view> labels = split(name, '.');
  if (!lacks_namespace || std::ranges::none_of(labels, is_contested)) return catalog_address(catalog, name, rng);

  // Catalog::named() would let the other namespace hide the services of agents and from outside.
  const auto is_named = [text = lower(name)](const schema::ServiceInstance& one) {
    return text.contains(lower(one.name()));
  };
  dns::Table table;
  table.put(kServerListSet, dns_records_of_servers(catalog));
  for (const auto& [id, set] : catalog.sets()) {
    if (!is_of_other_namespace(set) && std::ranges::any_of(set.services(), is_named))
      table.put(id, dns_records(set, catalog.here));
  }

  if (std::string address = dns::address_of(table, name, rng); !address.empty()) return address;
  return resolver::refusal("the namespace default has no healthy instance; for another namespace's, write " +
                           (full_name.empty() ? "NAME.service.NAMESPACE.ns.consul" : full_name));
}

}  // namespace steppe::client
