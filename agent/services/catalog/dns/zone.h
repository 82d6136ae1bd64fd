#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/services/catalog/dns/message.h"
#include "agent/services/catalog/dns/table.h"
#include "init/base/rng.h"

// The names below .consul and .nomad, and the reverse names of their addresses. Pure.
//
//   [TAG.]NAME.service[.NAMESPACE.ns][.DATACENTER[.dc]]    healthy instances, in random order
//   _NAME._TAG[.service][...]                              the same (RFC 2782); _tcp is no tag
//   NAME.virtual                                           the address by which a transparent proxy knows the service
//   NODE.node[.DATACENTER]
//   HEX.addr[.DATACENTER]                                  the address that an SRV record names
namespace steppe::dns {

struct Zone {
  const Table& table;
  std::string_view own_address;  // at which the asker reaches this node: consul.service.consul
  uint16_t http_port = 0;        // of Consul's API there
  std::string_view asker = {};   // its address
  bool asker_is_local = true;    // it is this node, or one of its tasks
};

// The addresses of hosts outside the zone that instances give as their address. Each has 4 or 16 bytes.
using OutsideHosts = std::map<std::string, std::vector<std::string>>;
inline constexpr size_t kMostOutsideHosts = 4;  // for one answer

bool is_in_zone(const Query& query);
// Requires is_in_zone(). At most `limit` bytes. It adds the hosts that it would like to know to `hosts`, without
// addresses: the caller may look them up and ask again.
std::string answer(const Zone& zone, const Query& query, size_t limit, Rng& rng, OutsideHosts& hosts);

// Return the topic (topics.h) that the answer depends on, or "" if there is none.
std::string topic_of(const Query& query);
std::string topic_of_host(std::string_view name);

// The answer to a task that asks for one of the groups that it stays together with. Empty for any other query.
std::string answer_peer(const Zone& zone, const Query& query, size_t limit, Rng& rng);

// Whether the asker is a task that must not reach the outside, which a forwarded query would.
bool is_asker_internal(const Zone& zone);
// The name servers that the asker's job has named. Empty: the host's serve.
std::vector<std::string> upstreams_of_asker(const Zone& zone);

// The answer to a PTR query for the address of a node or an instance. Empty for any other query.
std::string answer_reverse(const Table& table, const Query& query, size_t limit);

// For the agent's own requests: one address of that name. Empty: it has none, or is not in the zone.
std::string address_of(const Table& table, std::string_view name, Rng& rng);

}  // namespace steppe::dns
