#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/services/providers/http_vault.h"

namespace steppe::client {

struct ServiceSettings {
  // Who serves `provider = "consul"`. kFound: a Consul agent if one answers at the node's first start.
  enum class Catalog : uint8_t { kFound, kBuiltIn, kConsul } catalog = Catalog::kFound;
  providers::PeerSettings consul{.url = "http://127.0.0.1:8500"};
  std::optional<providers::VaultSettings> vault;

  std::string bind_address = "127.0.0.1";
  uint16_t dns_port = 8600, http_port = 8500;  // 0: off
  bool resolves_for_tasks = true;

  std::string region, state_dir;
  bool edge = false;  // The node copies only what is asked for.
  bool acls = false, certificates = false;
  std::vector<std::string> host_names;  // that the agent's own API answers to
};

}  // namespace steppe::client
