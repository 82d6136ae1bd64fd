#include "agent/gotemplate/providers.h"

#include <algorithm>

namespace steppe::gotemplate {

std::string_view provider_of(std::string_view function) {
  static constexpr std::string_view kConsul[] = {"key",
                                                 "keyExists",
                                                 "keyOrDefault",
                                                 "ls",
                                                 "safeLs",
                                                 "tree",
                                                 "safeTree",
                                                 "service",
                                                 "services",
                                                 "node",
                                                 "nodes",
                                                 "connect",
                                                 "caRoots",
                                                 "caLeaf",
                                                 "datacenters",
                                                 "partitions",
                                                 "peerings",
                                                 "exportedServices",
                                                 "importedServices"};
  static constexpr std::string_view kVault[] = {"secret", "secrets", "pkiCert"};
  static constexpr std::string_view kNomad[] = {"nomadService", "nomadServices"};
  if (std::ranges::contains(kConsul, function)) return "Consul";
  if (std::ranges::contains(kVault, function)) return "Vault";
  return std::ranges::contains(kNomad, function) ? "service discovery" : "";
}

}  // namespace steppe::gotemplate
