#include "agent/catalog/dns/zone.h"

#include <algorithm>
#include <format>
#include <set>
#include <span>

#include "init/base/bytes.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/stream.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::dns {
namespace {

using Labels = std::span<const std::string>;

struct Asked {
  std::string kind, name, tag, space, datacenter;
};

struct Target {
  std::string address;  // an IP address or a host's name
  std::string datacenter;
  int64_t port = 0, weight = 1;
};

std::string dotted(Labels labels) { return join({labels.begin(), labels.end()}, "."); }

bool read_scope(Labels rest, Asked& out) {
  for (; rest.size() >= 2 && (rest[1] == "ns" || rest[1] == "dc"); rest = rest.subspan(2)) {
    (rest[1] == "ns" ? out.space : out.datacenter) = rest[0];
  }
  if (rest.size() == 1) out.datacenter = rest[0];
  return rest.size() <= 1;
}

std::optional<Asked> read_name(Labels labels) {
  labels = labels.first(labels.size() - 1);
  Asked out;
  if (labels.size() >= 2 && labels[0].starts_with('_') && labels[1].starts_with('_')) {
    out = {.kind = "service", .name = labels[0].substr(1), .tag = labels[1] == "_tcp" ? "" : labels[1].substr(1)};
    const bool spelled = labels.size() > 2 && labels[2] == "service";
    return read_scope(labels.subspan(spelled ? 3 : 2), out) ? std::optional(out) : std::nullopt;
  }
  size_t kind = labels.size();
  while (kind-- > 1) {
    if (labels[kind] == "service" || labels[kind] == "node" || labels[kind] == "addr") break;
  }
  if (kind == 0 || kind >= labels.size() || !read_scope(labels.subspan(kind + 1), out)) return std::nullopt;
  out.kind = labels[kind];
  out.name = out.kind == "node" ? dotted(labels.first(kind)) : labels[kind - 1];
  if (out.kind == "service" && kind > 1) out.tag = dotted(labels.first(kind - 1));
  return out;
}

// Consul's services share one space of names. Those of the nomad provider are their namespace's own.
bool matches(const catalog::Endpoint& endpoint, const Asked& asked) {
  const std::string& space = endpoint.set->namespace_();
  const bool in_space = asked.space.empty() ? endpoint.service->provider() != "nomad" || space == "default"
                                            : equals_ignoring_case(space, asked.space);
  const auto is_tag = [&](const std::string& tag) { return equals_ignoring_case(tag, asked.tag); };
  return in_space && endpoint.status() != catalog::kCritical &&
         (asked.datacenter.empty() || equals_ignoring_case(endpoint.set->datacenter(), asked.datacenter)) &&
         (asked.tag.empty() || std::ranges::any_of(endpoint.service->tags(), is_tag));
}

std::vector<Target> find_service(const Zone& zone, const Asked& asked) {
  std::vector<Target> out;
  std::vector<catalog::Endpoint> endpoints = zone.catalog.named(asked.name);
  // Servers do not serve Consul's API: this node does.
  if (asked.name == "consul") std::erase_if(endpoints, [](const auto& one) { return one.set->of_agent(); });
  for (const catalog::Endpoint& endpoint : endpoints) {
    if (!matches(endpoint, asked)) continue;
    const schema::ServiceInstance& service = *endpoint.service;
    out.push_back({endpoint.address(), endpoint.set->datacenter(), service.port(),
                   endpoint.status() == catalog::kWarning ? service.warning_weight() : service.passing_weight()});
  }
  if (!endpoints.empty()) return out;
  if (asked.name == "consul") out.push_back({zone.own_address, asked.datacenter, zone.http_port});
  if (asked.name != "nomad") return out;
  for (const schema::CatalogServer& server : zone.catalog.servers) {
    const io::Address at = or_default(io::Address::parse(server.rpc_address()));
    // Servers know each other by their RPC addresses alone. By default the three ports follow each other.
    const int offset = asked.tag == "rpc" ? 0 : asked.tag == "serf" ? 1 : -1;
    if (!at.ip.empty()) out.push_back({at.ip, asked.datacenter, at.port + offset});
  }
  return out;
}

std::vector<Target> find_targets(const Zone& zone, const Asked& asked) {
  if (asked.kind == "service") return find_service(zone, asked);
  if (asked.kind == "node") {
    const schema::ServiceSet* node = zone.catalog.node_named(asked.name);
    if (node == nullptr || (!asked.datacenter.empty() && !equals_ignoring_case(node->datacenter(), asked.datacenter)))
      return {};
    return {{node->node_address()}};
  }
  const std::string bytes = unhex(asked.name).value_or("");
  if (bytes.size() != 4 && bytes.size() != 16) return {};
  kernel::IpAddress ip{.size = static_cast<uint8_t>(bytes.size())};
  std::ranges::copy(bytes, ip.bytes.begin());
  return {{ip.text()}};
}

std::string_view bytes_of(const kernel::IpAddress& ip) {
  return {reinterpret_cast<const char*>(ip.bytes.data()), ip.size};
}
Type type_of(const kernel::IpAddress& ip) { return ip.size == 4 ? Type::kA : Type::kAaaa; }

// Returns whether there was any.
bool add_addresses(const std::vector<Target>& targets, Type wanted, Reply& reply) {
  std::set<std::string_view> seen;
  std::string alias;
  for (const Target& target : targets) {
    const auto ip = kernel::IpAddress::parse(target.address);
    if (!ip.ok()) alias = wire_name(target.address);
    if (!ip.ok() || (wanted != Type::kAny && wanted != type_of(*ip)) || !seen.insert(target.address).second) continue;
    if (!reply.add(Section::kAnswer, kAskedName, type_of(*ip), bytes_of(*ip))) break;
  }
  // An alias can have no other record beside it.
  return !seen.empty() || (!alias.empty() && reply.add(Section::kAnswer, kAskedName, Type::kCname, alias));
}

bool add_services(const std::vector<Target>& targets, const std::string& domain, Reply& reply) {
  std::map<std::string, kernel::IpAddress> hosts;
  std::set<std::string> seen;
  for (const Target& target : targets) {
    const auto ip = kernel::IpAddress::parse(target.address);
    std::string host = wire_name(target.address);
    if (ip.ok()) {
      const std::string label = hex(as_bytes(bytes_of(*ip)));
      const bool plain = !target.datacenter.contains('.') && !wire_name(target.datacenter).empty();
      host = wire_name(std::format("{}.addr.{}{}", label, plain ? target.datacenter + "." : "", domain));
    }
    std::string data;
    for (const int64_t number : {int64_t{1}, target.weight, target.port})
      append_u16(data, static_cast<uint16_t>(number));
    if (host.empty() || !seen.insert(data + host).second) continue;
    if (!reply.add(Section::kAnswer, kAskedName, Type::kSrv, data + host)) break;
    if (ip.ok()) hosts.emplace(host, *ip);
  }
  for (const auto& [host, ip] : hosts) reply.add(Section::kAdditional, host, type_of(ip), bytes_of(ip));
  return !seen.empty();
}

void add_authority(const std::string& domain, Section section, Reply& reply) {
  std::string data = wire_name("ns." + domain) + wire_name("hostmaster." + domain);
  for (const uint32_t number : {1, 3600, 600, 86400, 0}) {  // serial, refresh, retry, expire, and no negative caching
    append_u16(data, static_cast<uint16_t>(number >> 16));
    append_u16(data, static_cast<uint16_t>(number));
  }
  reply.add(section, wire_name(domain), Type::kSoa, data);
}

}  // namespace

bool is_in_zone(const Query& query) {
  return query.status == Status::kOk && !query.labels.empty() &&
         (query.labels.back() == "consul" || query.labels.back() == "nomad") &&
         (query.labels.size() > 1 || query.type == Type::kSoa);  // a host may well be called "nomad"
}

std::string address_of(const catalog::Catalog& catalog, std::string_view name, Rng& rng) {
  Query query;
  for (const std::string_view label : split(name, '.')) query.labels.push_back(lower(label));
  const std::optional<Asked> asked = is_in_zone(query) ? read_name(query.labels) : std::nullopt;
  const std::vector<Target> targets = asked ? find_targets({catalog, "127.0.0.1"}, *asked) : std::vector<Target>();
  return targets.empty() ? "" : targets[rng.below(targets.size())].address;
}

std::string answer(const Zone& zone, const Query& query, size_t limit, Rng& rng) {
  const std::string& domain = query.labels.back();
  const std::optional<Asked> asked = read_name(query.labels);
  std::vector<Target> targets = asked ? find_targets(zone, *asked) : std::vector<Target>();
  for (size_t i = targets.size(); i > 1; --i) std::swap(targets[i - 1], targets[rng.below(i)]);
  const bool apex = query.labels.size() == 1;
  Reply reply(query, targets.empty() && !apex ? Status::kNoSuchName : Status::kOk, limit);
  bool answered = false;
  if (query.type == Type::kSrv && asked && asked->kind == "service") answered = add_services(targets, domain, reply);
  if (query.type == Type::kA || query.type == Type::kAaaa || query.type == Type::kAny) {
    answered = add_addresses(targets, query.type, reply);
  }
  if (!answered) add_authority(domain, apex ? Section::kAnswer : Section::kAuthority, reply);
  return std::move(reply).finish();
}

}  // namespace steppe::dns
