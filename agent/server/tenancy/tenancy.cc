#include "agent/server/tenancy/tenancy.h"

#include <set>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/keyring/workload_endpoint.h"
#include "agent/server/tenancy/namespace_endpoint.h"
#include "agent/server/tenancy/quota_rules.h"
#include "agent/server/tenancy/variable_endpoint.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

struct Tenancy::Parts {
  explicit Parts(Core& core) : namespaces(core), locks(core), variables(core, locks), workloads(core) {}

  NamespaceEndpoint namespaces;
  VariableLocks locks;
  VariableEndpoint variables;
  WorkloadEndpoint workloads;
};

Tenancy::Tenancy(Core& core) : core_(core), parts_(std::make_unique<Parts>(core)) {}
Tenancy::~Tenancy() = default;

void Tenancy::add_methods(endpoint::Dispatcher& dispatcher) {
  parts_->namespaces.add_methods(dispatcher);
  parts_->variables.add_methods(dispatcher);
  parts_->workloads.add_methods(dispatcher);
}

void Tenancy::reach_nodes_by(endpoint::Caller& nodes) { parts_->namespaces.reach_nodes_by(nodes); }

void Tenancy::lead() {
  const state::Snapshot snapshot = core_.store.snapshot();
  // An earlier leader may have seen room come free, and gone.
  enqueue_unblocked(core_, core_.blocked.unblock_quota("", snapshot.index()));
  parts_->locks.restore(snapshot);
  core_.duties.start(Duty::kVariableLocks, std::bind_front(&VariableLocks::release_due, &parts_->locks));
}

void Tenancy::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (!core_.leader) return;
  const bool quotas = after.item_index(tables::kQuotas) != 0;
  std::set<std::string_view> freed;  // namespaces
  for (const state::Change& change : outcome.changes) {
    if (change.table == state::Table::kAllocs && quotas) {
      const auto was = before.alloc(AllocId(change.id));
      const auto now = after.alloc(AllocId(change.id));
      if (was && !was->terminal() && (!now || now->terminal())) freed.insert(was->ns());
    }
    if (change.table != state::Table::kItems) continue;
    const std::string_view kind = state::kind_of_item(change.key);
    const std::string_view id = std::string_view(change.key).substr(kind.size() + 1);
    if (kind == tables::kVariables && !id.empty()) parts_->locks.note(after, id);
    if (id.empty() && (kind == tables::kQuotas || kind == tables::kNamespaces))
      enqueue_unblocked(core_, core_.blocked.unblock_quota("", outcome.index));
  }
  for (const std::string_view space : freed) {
    const std::string quota = quota_name_of(after, space);
    if (!quota.empty()) enqueue_unblocked(core_, core_.blocked.unblock_quota(quota, outcome.index));
  }
}

}  // namespace steppe::server
