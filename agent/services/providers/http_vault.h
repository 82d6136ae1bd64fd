#pragma once

#include <memory>
#include <string>

#include "agent/services/providers/http_peer.h"
#include "agent/services/providers/vault.h"

namespace steppe::providers {

struct VaultSettings {
  PeerSettings peer;
  std::string auth_path = "jwt-nomad", default_role, namespace_name;
};

// A real Vault, by its HTTP API. The references outlive it.
std::unique_ptr<Vault> make_http_vault(io::Loop& loop, io::Network& network, Rng& rng, VaultSettings settings);

}  // namespace steppe::providers
