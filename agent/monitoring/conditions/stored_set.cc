#include "agent/monitoring/conditions/stored_set.h"

#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"

namespace steppe::conditions {
namespace {

constexpr int kRowsPerEntry = 500;

std::vector<server::ItemBatch> set_difference(const state::Snapshot& snapshot, const StoredSet& set,
                                              const ConditionMap& wanted) {
  std::vector<server::ItemBatch> batches;
  const auto batch = [&]() -> server::ItemBatch& {
    return batches.empty() || batches.back().size() >= kRowsPerEntry ? batches.emplace_back() : batches.back();
  };

  state::each_item_below(snapshot, set.table, set.prefix, [&](const state::ItemView& item) {
    if (!wanted.contains(std::string(item.id().substr(set.prefix.size())))) batch().erase(set.table, item.id());
    return true;
  });

  for (const auto& [id, condition] : wanted) {
    if (!snapshot.item(set.table, set.prefix + id)) batch().put(set.table, set.prefix + id, without_output(condition));
  }
  return batches;
}

}  // namespace

ConditionMap load_set(const state::Snapshot& snapshot, const StoredSet& set) {
  ConditionMap out;
  for (const schema::Condition& condition : set.table.list(snapshot, set.prefix))
    out.emplace(condition.id(), condition);
  return out;
}

io::Task<endpoint::Outcome<>> store_set(server::Core& core, StoredSet set, const ConditionMap& wanted) {
  while (true) {
    std::vector<server::ItemBatch> batches = set_difference(core.store.snapshot(), set, wanted);
    if (batches.empty()) co_return endpoint::Outcome<>();

    for (server::ItemBatch& batch : batches) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  }
}

io::Task<endpoint::Outcome<>> store_some(server::Core& core, StoredSet set, const ConditionMap& wanted,
                                         const std::set<std::string>& ids) {
  server::ItemBatch batch;
  for (const std::string& id : ids) {
    const auto condition = wanted.find(id);
    const bool is_stored = core.store.snapshot().item(set.table, set.prefix + id).has_value();
    if (condition == wanted.end() && is_stored) batch.erase(set.table, set.prefix + id);
    if (condition != wanted.end() && !is_stored)
      batch.put(set.table, set.prefix + id, without_output(condition->second));
    if (batch.size() == kRowsPerEntry) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  }

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return endpoint::Outcome<>();
}

schema::Condition without_output(schema::Condition condition) {
  condition.clear_check_output();
  condition.clear_task_output();
  return condition;
}

}  // namespace steppe::conditions
