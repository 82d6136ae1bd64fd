#pragma once

#include <string>

#include "agent/catalog/catalog.h"
#include "agent/catalog/dns/message.h"
#include "init/base/rng.h"

// The names below .consul and .nomad. Pure.
//
//   [TAG.]NAME.service[.NAMESPACE.ns][.DATACENTER[.dc]]    healthy instances, in random order
//   _NAME._TAG[.service][...]                              the same (RFC 2782); _tcp is no tag
//   NODE.node[.DATACENTER]
//   HEX.addr[.DATACENTER]                                  the address that an SRV record names
namespace steppe::dns {

struct Zone {
  const catalog::Catalog& catalog;
  std::string own_address;  // at which the asker reaches this node: consul.service.consul
  uint16_t http_port = 0;   // of Consul's API there
};

bool is_in_zone(const Query& query);
// Requires is_in_zone(). At most `limit` bytes.
std::string answer(const Zone& zone, const Query& query, size_t limit, Rng& rng);

// For the agent's own requests: one address of that name. Empty: it has none, or is not in the zone.
std::string address_of(const catalog::Catalog& catalog, std::string_view name, Rng& rng);

}  // namespace steppe::dns
