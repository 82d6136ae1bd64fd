#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "agent/client/templates/template_variables.h"
#include "agent/providers/vault.h"
#include "init/io/scope.h"

namespace steppe::client {

class ServiceHost;

// Follows what one task's templates read from the catalogue, its keys and Vault: a coroutine for each. While a source
// cannot be reached, its last answer stands. Loop thread only.
class Lookups {
 public:
  struct Credentials {
    std::function<Secret()> identity;
    std::function<providers::Vault::Session()> vault;  // without a token if the task has no vault block
    std::function<void(Secret)> keep_leases;           // for recall_leases() of the next agent
  };
  // Its coroutines live in `scope`, which is joined before this is destroyed.
  Lookups(ServiceHost& host, io::Scope& scope, Rng& rng, Credentials credentials);

  // Begins to follow these, and stops following all others.
  void want(const std::set<VariableKey>& keys);
  // Leases end with the token that they were given to.
  void vault_token_changed();
  // Asking Vault again would give other credentials and certificates, and restart the task. Before want().
  void recall_leases(std::string_view text);

  // kUnavailable names one that is still unknown at the deadline, and why.
  io::Task<Result<>> wait_known(io::Deadline deadline);
  // Returns when an answer differs from what `known` has.
  io::Task<Result<>> wait_changed(std::shared_ptr<const KnownVariables> known, io::Deadline deadline);
  void copy_to(KnownVariables& known) const;

 private:
  struct Leased {
    std::string json;
    providers::VaultLease lease;
    MonoTime end;
  };
  struct Followed {
    std::optional<Leased> leased;
    KnownVariable last;  // without a version until there is an answer
    std::string trouble;
    std::stop_source stop;
  };
  io::Task<void> follow(VariableKey key, std::shared_ptr<Followed> followed);
  io::Task<Result<>> ask_catalog(const VariableKey& key, Followed& followed, uint64_t& index);
  io::Task<Result<>> ask_vault(const VariableKey& key, Followed& followed);
  io::Task<void> hold_lease(Leased leased, Followed& followed);
  void note_lease(Followed& followed, const Leased& leased);
  Result<> take_answer(Followed& followed, std::string_view json, std::string error);

  ServiceHost& host_;
  io::Scope& scope_;
  Rng& rng_;
  const Credentials credentials_;
  std::map<VariableKey, std::shared_ptr<Followed>> followed_;
  std::map<VariableKey, Leased> recalled_;
  io::Event changed_;
};

}  // namespace steppe::client
