#pragma once

#include <string_view>
#include <vector>

#include "agent/services/catalog/catalog.h"

// Connect's view of the catalogue. Pure.
namespace steppe::catalog {

// The sidecars and native instances that take connections for a service, healthy or not.
std::vector<Endpoint> connect_endpoints(const Catalog& catalog, std::string_view service);
// Of the last change that may have concerned them.
uint64_t connect_index(const Catalog& catalog, std::string_view service);

// The address in kVirtualNetwork that stands for a service. It follows from the name alone, so all nodes and releases
// agree on it, also after a restore. Two names in 2^28 have the same.
inline constexpr std::string_view kVirtualNetwork = "240.0.0.0/4";
std::string virtual_address(std::string_view service);

// The intention that decides; null when the default does. One that names the destination wins over one that does not, and
// among equals one that names the source.
const schema::Intention* deciding_intention(const schema::IntentionSet& set, std::string_view source,
                                            std::string_view destination);
bool allows_connection(const schema::IntentionSet& set, std::string_view source, std::string_view destination);
// The same for all sources at once. "*" stands for those that are not listed.
std::map<std::string, bool> sources_of(const schema::IntentionSet& set, std::string_view destination);

}  // namespace steppe::catalog
