#pragma once

#include <string>

#include "agent/providers/http_peer.h"
#include "init/base/secret.h"

namespace steppe::providers {

struct VaultSettings {
  PeerSettings peer;
  std::string auth_path = "jwt-nomad", default_role, space;
};

// A token, or a secret, and how long it holds.
struct VaultLease {
  std::string id;  // empty for a token, and for a secret without a lease
  Duration term{};
  bool renewable = false;
};

// Vault's HTTP API. Errors: kUnavailable while it is sealed, absent or failing; kDenied for 403; kNotFound; kInvalid
// with Vault's own words for the rest. None holds a secret. Loop thread only.
class Vault {
 public:
  struct Session {
    Secret token;
    std::string space;  // Vault's namespace; empty: the node's
  };
  struct Login {
    Session session;
    VaultLease lease;
  };
  struct Found {
    std::string json;
    VaultLease lease;
  };

  Vault(io::Loop& loop, io::Network& network, Rng& rng, VaultSettings settings)
      : loop_(loop), settings_(std::move(settings)), peer_(loop, network, rng, settings_.peer) {}
  const VaultSettings& settings() const { return settings_; }

  io::Task<Result<std::string>> version(std::stop_token stop);  // a sealed one says it too
  io::Task<Result<Login>> login(Secret identity, std::string role, std::string space, std::stop_token stop);
  io::Task<Result<VaultLease>> renew_token(Session session, std::stop_token stop);
  io::Task<Result<>> revoke_token(Session session, std::stop_token stop);

  // `target` is a path, perhaps with "?version=N" or "?list=true". With a body it is written to. On a KV store of
  // version 2 the path need not name data/ or metadata/.
  io::Task<Result<Found>> secret(Session session, std::string target, std::string body, std::stop_token stop);
  io::Task<Result<VaultLease>> renew_lease(Session session, VaultLease lease, std::stop_token stop);

 private:
  io::Task<Result<std::string>> ask(Session session, std::string target, std::string body, std::stop_token stop);

  io::Loop& loop_;
  const VaultSettings settings_;
  HttpPeer peer_;
};

}  // namespace steppe::providers
