#pragma once

#include <array>
#include <memory>
#include <set>

#include "agent/client/task_sources/kept_values.h"
#include "agent/client/task_sources/lookups.h"

namespace steppe::client {

// What one task knows of the world outside, and the credentials by which it learns that: variables come by one query to
// the servers, and all else by Lookups. Its hooks share it. Loop thread only.
class TaskSources {
 public:
  // Each is null on a node that lacks it, and otherwise outlives this.
  struct Providers {
    WorkloadLink* servers = nullptr;
    CatalogReader* catalog = nullptr;
    providers::Vault* vault = nullptr;
    std::shared_ptr<NodeValues> node_values = nullptr;
  };
  enum class Reader : uint8_t { kSecrets, kTemplates };

  TaskSources(const TaskHookContext& context, Providers providers);

  TaskIdentities& identities() { return identities_; }
  VaultSecrets& vault() { return vault_; }

  // Replaces what `reader` needs. What no reader needs is no longer followed, and its lease is no longer renewed.
  void want(Reader reader, std::set<Dependency> dependencies);
  const std::set<Dependency>& wanted(Reader reader) const { return wanted_[static_cast<size_t>(reader)]; }

  const std::shared_ptr<const KnownVariables>& known() const { return known_; }

  // One try to bring known() up to date. With kChange it first waits, some minutes at most, until something differs.
  enum class Wait : uint8_t { kNo, kChange };
  io::Task<Result<>> fetch(Wait wait, std::stop_token stop);
  // The same, until it succeeds, is refused for good or is stopped.
  io::Task<Result<>> fetch_patiently(Wait wait, std::stop_token stop);

 private:
  io::Task<Result<KnownVariables>> ask_servers(uint64_t min_index, std::stop_token stop);
  io::Task<Result<>> await_lookups(std::stop_token stop);

  const TaskHookContext context_;
  WorkloadLink* servers_;
  TaskIdentities identities_;
  VaultSecrets vault_;
  Lookups lookups_;
  KeptValues kept_;

  std::array<std::set<Dependency>, 2> wanted_;  // by Reader
  std::vector<VariableRead> variables_;
  bool has_lookups_ = false;
  std::shared_ptr<const KnownVariables> known_ = std::make_shared<const KnownVariables>();
  std::string reported_trouble_;
};

}  // namespace steppe::client
