#pragma once

#include <stop_token>
#include <string>

#include "init/base/clock.h"
#include "init/base/result.h"
#include "init/base/secret.h"
#include "init/io/task.h"

namespace steppe::providers {

// A token, or a secret, and how long it holds.
struct VaultLease {
  std::string id = {};  // empty for a token, and for a secret without a lease
  Duration term{};
  bool renewable = false;
};

// What the agent asks of Vault. Errors: kUnavailable while it is sealed, absent or failing, and for an answer that is not
// Vault's; kDenied for 403; kNotFound; kInvalid with Vault's own words for the rest. None holds a secret. Loop thread only.
class Vault {
 public:
  struct Session {
    Secret token;
    std::string namespace_name;  // empty: the node's
  };
  struct Login {
    Session session;
    VaultLease lease;
  };
  struct Found {
    std::string json;
    VaultLease lease;
  };

  virtual ~Vault() = default;

  virtual const std::string& default_namespace() const = 0;
  virtual io::Task<Result<std::string>> version(std::stop_token stop) = 0;  // a sealed one says it too

  // An empty `role` is the node's default.
  virtual io::Task<Result<Login>> login(Secret identity, std::string role, std::string namespace_name,
                                        std::stop_token stop) = 0;
  virtual io::Task<Result<VaultLease>> renew_token(Session session, std::stop_token stop) = 0;
  virtual io::Task<Result<>> revoke_token(Session session, std::stop_token stop) = 0;

  // `target` is a path, perhaps with "?version=N" or "?list=true". With a body it is written to. On a KV store of
  // version 2 the path need not name data/ or metadata/.
  virtual io::Task<Result<Found>> secret(Session session, std::string target, std::string body,
                                         std::stop_token stop) = 0;
  virtual io::Task<Result<VaultLease>> renew_lease(Session session, Found held, std::stop_token stop) = 0;
};

}  // namespace steppe::providers
