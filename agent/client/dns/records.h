#pragma once

#include <string>
#include <vector>

#include "agent/client/network/attachment.h"
#include "agent/services/catalog/catalog.h"
#include "agent/services/catalog/dns/table.h"
#include "init/base/rng.h"

// The catalogue as DNS records. Pure.
namespace steppe::client {

// An instance that cannot be reached from `here` counts as unhealthy.
std::vector<dns::Record> dns_records(const schema::ServiceSet& set, const catalog::Standpoint& here = {});

inline constexpr const char* kNameRulesSet = "name-rules";
std::vector<dns::Record> dns_records_of_rules(const schema::NameRules& rules);

// Says whose address a network namespace of this node has, and by which names its peers know it.
inline constexpr const char* kOwnTasksSet = "own-tasks";
void add_dns_records(const network::Attachment& attachment, const std::string& space,
                     std::vector<dns::Record>& records);

// The service `nomad`, for clusters whose servers are too old to list it themselves.
inline constexpr const char* kServerListSet = "server-list";
std::vector<dns::Record> dns_records_of_servers(const catalog::Catalog& catalog);

// For the agent's own requests: one address of that name. Empty: it has none, or is not in the zone.
std::string catalog_address(const catalog::Catalog& catalog, std::string_view name, Rng& rng);
// Does the same under ACLs, where any job could offer a name that the owner has configured. A name without a namespace
// means `default`, and one that only other namespaces offer is answered by a resolver::refusal().
std::string trusted_address(const catalog::Catalog& catalog, std::string_view name, Rng& rng);

}  // namespace steppe::client
