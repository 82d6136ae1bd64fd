#pragma once

#include <functional>
#include <map>
#include <optional>

#include "agent/client/hooks/task_hook.h"
#include "agent/client/templates/dependency.h"
#include "agent/services/providers/vault.h"

namespace steppe::client {

// One task's way into Vault: its token, and the leases of the secrets that it has read with it. Loop thread only.
//
// Reading a dynamic secret again would give other credentials, and restart the task. So the leases are kept for the next
// agent, in a file of secrets/. That is in memory, so its times are of this boot.
class VaultSecrets {
 public:
  struct Leased {
    std::string json;
    providers::VaultLease lease;
    MonoTime end;
  };

  // `vault` is null on a node that has none.
  VaultSecrets(const TaskHookContext& context, providers::Vault* vault) : context_(context), vault_(vault) {}

  providers::Vault* vault() const { return vault_; }
  const providers::Vault::Session& session() const { return session_; }  // without a token until the task has one
  // Leases end with the token that they were given to, so `on_new_token` is called when one replaces another.
  void set_session(providers::Vault::Session session);
  std::function<void()> on_new_token;

  // Takes over the leases of the agent before.
  io::Task<void> recall_leases();

  // kDenied without a token; otherwise the errors of providers::Vault.
  io::Task<Result<Leased>> read(VaultRequest request, std::stop_token stop);
  // Renews the lease, and returns when it is time to read the secret again.
  io::Task<void> hold(VaultRequest request, Leased leased, std::stop_token stop);

 private:
  io::Task<void> renew(const VaultRequest& request, Leased& leased, std::stop_token stop);
  void note_lease(const VaultRequest& request, const Leased& leased);
  io::Task<void> keep_leases(Secret text);

  const TaskHookContext context_;
  providers::Vault* vault_;
  providers::Vault::Session session_;
  std::map<VaultRequest, Leased> held_, recalled_;
};

}  // namespace steppe::client
