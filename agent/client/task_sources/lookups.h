#pragma once

#include <map>
#include <memory>
#include <set>

#include "agent/client/task_sources/task_identities.h"
#include "agent/client/task_sources/vault_secrets.h"
#include "agent/client/templates/catalog_reader.h"
#include "agent/client/templates/template_variables.h"

namespace steppe::client {

// Follows what one task reads from the catalogue, its keys and Vault: a coroutine for each. While a source cannot be
// reached, its last answer stands. Loop thread only.
class Lookups {
 public:
  // All references outlive it. `catalog` is null on a node that has none.
  Lookups(const TaskHookContext& context, CatalogReader* catalog, TaskIdentities& identities, VaultSecrets& vault);

  // Begins to follow these, and stops following all others. None is a VariableRead.
  void want(const std::set<Dependency>& dependencies);

  // kUnavailable names one that is still unknown at the deadline, and why.
  io::Task<Result<>> wait_known(io::Deadline deadline);
  // Returns when an answer differs from what `known` has.
  io::Task<Result<>> wait_changed(std::shared_ptr<const KnownVariables> known, io::Deadline deadline);
  void copy_to(KnownVariables& known) const;

 private:
  struct Followed {
    KnownVariable last;  // without a version until there is an answer
    std::string trouble;
    uint64_t index = 0;
    bool is_kept = false;
    std::stop_source stop;
  };
  void begin(const Dependency& dependency);
  void read_vault_again();
  io::Task<void> follow(Dependency dependency, std::shared_ptr<Followed> followed);
  io::Task<Result<CatalogAnswer>> read_catalog(const Dependency& dependency, const Followed& followed);
  io::Task<Result<>> ask_catalog(const Dependency& dependency, Followed& followed);
  io::Task<Result<>> ask_vault(const VaultRequest& request, Followed& followed);
  Result<> take_answer(Followed& followed, std::string_view json, std::string refusal = "", bool recalled = false);

  const TaskHookContext context_;
  CatalogReader* catalog_;
  TaskIdentities& identities_;
  VaultSecrets& vault_;
  std::map<Dependency, std::shared_ptr<Followed>> followed_;
  io::Event changed_;
};

}  // namespace steppe::client
