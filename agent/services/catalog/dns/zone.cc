#include "agent/services/catalog/dns/zone.h"

#include <algorithm>
#include <set>
#include <span>

#include "agent/services/catalog/dns/topics.h"
#include "init/base/bytes.h"
#include "init/base/concat.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::dns {
namespace {

using Labels = std::span<const std::string>;

constexpr int kMostAliases = 3;  // that are followed one after another

struct Asked {
  std::string kind, name, tag, space, datacenter;
};

struct Target {
  std::string address;  // an IP address or a host's name
  std::string_view datacenter = {};
  uint16_t port = 0, weight = 1;
  std::string_view other_address = {};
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
    if (labels[kind] == "service" || labels[kind] == "node" || labels[kind] == "addr" || labels[kind] == "virtual")
      break;
  }
  if (kind == 0 || kind >= labels.size() || !read_scope(labels.subspan(kind + 1), out)) return std::nullopt;
  out.kind = labels[kind];
  out.name = out.kind == "node" || out.kind == "virtual" ? dotted(labels.first(kind)) : labels[kind - 1];
  if (out.kind == "service" && kind > 1) out.tag = dotted(labels.first(kind - 1));
  return out;
}

bool in_datacenter(const Record& record, const Asked& asked) {
  return asked.datacenter.empty() || record.datacenter.empty() || record.datacenter == asked.datacenter;
}

bool matches(const Record& record, const Asked& asked) {
  const bool in_space = asked.space.empty() ? !record.needs_namespace : record.space == asked.space;
  return in_space && record.healthy && in_datacenter(record, asked) &&
         (asked.tag.empty() || std::ranges::contains(split(record.tags, '\n'), asked.tag));
}

Target target_of(const Record& record) {
  return {record.address, record.datacenter, record.port, record.weight, record.other_address};
}

// Null if the asker is on the host's network, or is no task of this node.
const Record* asking_task(const Zone& zone) {
  const std::vector<const Record*> tasks = zone.table.named(Record::Kind::kTask, zone.asker);
  return tasks.empty() ? nullptr : tasks.front();
}

// Returns the asker's namespace if only that may answer for the name, as Catalog::named_for() decides. Else "".
std::string owning_space(const Zone& zone, const std::string& name, const std::vector<const Record*>& instances) {
  const Record* task = asking_task(zone);
  if (task == nullptr || task->space.empty()) return "";

  const auto is_own = [&](const Record* one) {
    return one->origin == Record::Origin::kJob && one->space == task->space;
  };
  const bool owned = std::ranges::any_of(instances, is_own) ||
                     std::ranges::any_of(zone.table.named(Record::Kind::kDeclared, name), is_own);
  return owned ? task->space : "";
}

std::vector<Target> find_service(const Zone& zone, const Asked& asked) {
  const std::vector<const Record*> records = zone.table.named(Record::Kind::kService, asked.name);
  // Consul's API is on every node, and a server may not have it.
  if (asked.name == "consul" && (records.empty() || records.front()->origin == Record::Origin::kAgent))
    return {{.address = std::string(zone.own_address), .port = zone.http_port}};

  Asked meant = asked;
  if (meant.space.empty()) meant.space = owning_space(zone, asked.name, records);

  std::vector<Target> out;
  out.reserve(records.size());
  for (const Record* record : records) {
    if (matches(*record, meant) && (zone.asker_is_local || !record->node_local)) out.push_back(target_of(*record));
  }
  return out;
}

// Empty unless they are 4 or 16.
std::string address_from_bytes(std::string_view bytes) {
  if (bytes.size() != 4 && bytes.size() != 16) return "";
  kernel::IpAddress ip{.size = static_cast<uint8_t>(bytes.size())};
  std::ranges::copy(bytes, ip.bytes.begin());
  return ip.text();
}

std::vector<Target> find_targets(const Zone& zone, const Asked& asked) {
  if (asked.kind == "service") return find_service(zone, asked);
  if (asked.kind == "addr") {
    const std::string address = address_from_bytes(unhex(asked.name).value_or(""));
    if (address.empty()) return {};
    return {Target{address}};
  }

  const Record::Kind kind = asked.kind == "node" ? Record::Kind::kNode : Record::Kind::kVirtual;
  for (const Record* record : zone.table.named(kind, asked.name)) {
    if (in_datacenter(*record, asked)) return {target_of(*record)};
  }
  return {};
}

Query query_for_host(std::string_view name) {
  if (name.ends_with('.')) name.remove_suffix(1);
  Query query;
  for (const std::string_view label : split(name, '.')) query.labels.push_back(lower(label));
  return query;
}

// Absent for a name outside the zone.
std::optional<std::vector<Target>> find_host(const Zone& zone, std::string_view name) {
  const Query query = query_for_host(name);
  if (!is_in_zone(query)) return std::nullopt;

  const std::optional<Asked> asked = read_name(query.labels);
  return asked ? find_targets(zone, *asked) : std::vector<Target>();
}

// Empty for what is no IP address.
std::string bytes_of(std::string_view address) {
  if (address.empty()) return "";
  const auto ip = kernel::IpAddress::parse(address);
  return ip.ok() ? std::string(reinterpret_cast<const char*>(ip->bytes.data()), ip->size) : "";
}
Type type_of(std::string_view bytes) { return bytes.size() == 4 ? Type::kA : Type::kAaaa; }

struct Addresses {
  std::vector<std::string> bytes = {};
  std::string alias = {};  // one of the targets that are hosts' names
};

// An alias that has been looked up is preferred, so that a second answer has its addresses.
Addresses addresses_of(const std::vector<Target>& targets, const OutsideHosts& hosts) {
  Addresses out;
  for (const Target& target : targets) {
    if (std::string other = bytes_of(target.other_address); !other.empty()) out.bytes.push_back(std::move(other));
    if (std::string own = bytes_of(target.address); !own.empty()) out.bytes.push_back(std::move(own));
    else if (!hosts.contains(out.alias) && !wire_name(target.address).empty()) out.alias = target.address;
  }
  return out;
}

std::vector<std::string> follow_alias(const Zone& zone, std::string alias, OutsideHosts& hosts) {
  for (int followed = 0; followed < kMostAliases && !alias.empty(); ++followed) {
    const std::optional<std::vector<Target>> targets = find_host(zone, alias);
    if (!targets && (hosts.contains(alias) || hosts.size() < kMostOutsideHosts)) return hosts[alias];
    if (!targets) break;

    Addresses found = addresses_of(*targets, hosts);
    if (!found.bytes.empty()) return std::move(found.bytes);
    alias = std::move(found.alias);
  }
  return {};
}

// Each address once. Returns whether there was any.
bool add_records(const std::vector<std::string>& addresses, Type wanted, Section section, std::string_view owner,
                 Reply& reply) {
  std::set<std::string_view> seen;
  for (const std::string& bytes : addresses) {
    if ((wanted != Type::kAny && wanted != type_of(bytes)) || !seen.insert(bytes).second) continue;
    if (!reply.add(section, owner, type_of(bytes), bytes)) break;
  }
  return !seen.empty();
}

// An alias can have no other record beside it. The C library does not follow one, so its addresses come with it.
bool add_addresses(const Zone& zone, const std::vector<Target>& targets, Type wanted, OutsideHosts& hosts,
                   Reply& reply) {
  const Addresses found = addresses_of(targets, hosts);
  if (add_records(found.bytes, wanted, Section::kAnswer, kAskedName, reply)) return true;

  const std::string alias = wire_name(found.alias);
  if (alias.empty() || !reply.add(Section::kAnswer, kAskedName, Type::kCname, alias)) return false;
  add_records(follow_alias(zone, found.alias, hosts), wanted, Section::kAnswer, alias, reply);
  return true;
}

// "dc1.", or nothing for a datacenter whose name is no label.
std::string datacenter_label(std::string_view datacenter) {
  return datacenter.contains('.') || wire_name(datacenter).empty() ? "" : concat({datacenter, "."});
}

bool add_services(const Zone& zone, const std::vector<Target>& targets, const std::string& domain, OutsideHosts& hosts,
                  Reply& reply) {
  std::map<std::string, std::vector<std::string>> additional;
  std::set<std::string> seen;
  for (const Target& target : targets) {
    const std::string bytes = bytes_of(target.address);
    const std::string host = wire_name(
        bytes.empty() ? target.address
                      : concat({hex(as_bytes(bytes)), ".addr.", datacenter_label(target.datacenter), domain}));
    std::string data;
    for (const uint16_t number : {uint16_t{1}, target.weight, target.port}) append_u16(data, number);
    if (host.empty() || !seen.insert(data + host).second) continue;

    if (!reply.add(Section::kAnswer, kAskedName, Type::kSrv, data + host)) break;
    if (!additional.contains(host))
      additional[host] = bytes.empty() ? follow_alias(zone, target.address, hosts) : std::vector{bytes};
  }

  for (const auto& [host, addresses] : additional)
    add_records(addresses, Type::kAny, Section::kAdditional, host, reply);
  return !seen.empty();
}

// The address that a name below in-addr.arpa or ip6.arpa stands for. Empty for any other.
std::string reversed_address(Labels labels) {
  if (labels.size() < 3 || labels.back() != "arpa") return "";

  const std::string& family = labels[labels.size() - 2];
  const std::vector<std::string> parts(labels.rbegin() + 2, labels.rend());
  if (family == "in-addr") return address_from_bytes(bytes_of(join(parts, ".")));
  return family == "ip6" && parts.size() == 32 ? address_from_bytes(unhex(join(parts, "")).value_or("")) : "";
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

std::string topic_of(const Query& query) {
  const std::optional<Asked> asked = is_in_zone(query) ? read_name(query.labels) : std::nullopt;
  if (!asked || asked->kind == "addr") return "";
  return asked->kind == "node" ? topic::node(asked->name) : topic::service(asked->name);
}

std::string topic_of_host(std::string_view name) { return topic_of(query_for_host(name)); }

std::string address_of(const Table& table, std::string_view name, Rng& rng) {
  const std::vector<Target> targets = find_host({table, "127.0.0.1"}, name).value_or(std::vector<Target>());
  return targets.empty() ? "" : targets[rng.below(targets.size())].address;
}

std::string answer_peer(const Zone& zone, const Query& query, size_t limit, Rng& rng) {
  const Record* task = asking_task(zone);
  if (task == nullptr || task->tags.empty()) return "";

  std::vector<Target> targets;
  for (const std::string_view network : split(task->tags, '\n')) {
    for (const Record* peer : zone.table.named(Record::Kind::kPeer, concat({network, "/", dotted(query.labels)})))
      targets.push_back(target_of(*peer));
    if (task->asks_networks_in_turn && !targets.empty()) break;
  }
  if (targets.empty()) return "";
  for (size_t i = targets.size(); i > 1; --i) std::swap(targets[i - 1], targets[rng.below(i)]);

  Reply reply(query, Status::kOk, limit);
  add_records(addresses_of(targets, {}).bytes, query.type, Section::kAnswer, kAskedName, reply);
  return std::move(reply).finish();
}

bool is_asker_internal(const Zone& zone) {
  const Record* task = asking_task(zone);
  return task != nullptr && task->is_internal;
}

std::vector<std::string> upstreams_of_asker(const Zone& zone) {
  const Record* task = asking_task(zone);
  return task == nullptr ? std::vector<std::string>() : task->upstreams;
}

std::string answer_reverse(const Table& table, const Query& query, size_t limit) {
  const std::string address = query.type == Type::kPtr ? reversed_address(query.labels) : "";
  const Record* record = address.empty() ? nullptr : table.at_address(address);
  if (record == nullptr) return "";

  const std::string scope = record->kind == Record::Kind::kNode ? "node." + datacenter_label(record->datacenter)
                            : record->needs_namespace           ? concat({"service.", record->space, ".ns."})
                                                                : "service.";
  const std::string name = wire_name(concat({record->name, ".", scope, "consul"}));
  if (name.empty()) return "";

  Reply reply(query, Status::kOk, limit);
  reply.add(Section::kAnswer, kAskedName, Type::kPtr, name);
  return std::move(reply).finish();
}

std::string answer(const Zone& zone, const Query& query, size_t limit, Rng& rng, OutsideHosts& hosts) {
  const std::string& domain = query.labels.back();
  const std::optional<Asked> asked = read_name(query.labels);
  std::vector<Target> targets = asked ? find_targets(zone, *asked) : std::vector<Target>();
  for (size_t i = targets.size(); i > 1; --i) std::swap(targets[i - 1], targets[rng.below(i)]);

  const bool apex = query.labels.size() == 1;
  Reply reply(query, targets.empty() && !apex ? Status::kNoSuchName : Status::kOk, limit);
  bool answered = false;
  if (query.type == Type::kSrv && asked && asked->kind == "service")
    answered = add_services(zone, targets, domain, hosts, reply);
  if (query.type == Type::kA || query.type == Type::kAaaa || query.type == Type::kCname || query.type == Type::kAny) {
    answered = add_addresses(zone, targets, query.type, hosts, reply);
  }
  if (!answered) add_authority(domain, apex ? Section::kAnswer : Section::kAuthority, reply);
  return std::move(reply).finish();
}

}  // namespace steppe::dns
