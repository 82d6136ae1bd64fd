#include "agent/server/tenancy/variable_locks.h"

#include <algorithm>
#include <vector>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

schema::ItemWrite without_lock(const VariableRow& row) {
  schema::VariableRecord record = row.record();
  record.clear_lock_id();
  record.clear_lock_ttl_ns();
  record.clear_lock_delay_ns();
  return with_clear_part(tables::kVariables, row.item, record.SerializeAsString());
}

void VariableLocks::restore(const state::Snapshot& snapshot) {
  held_.clear();
  each_variable(snapshot, {.space = "*"}, [&](const VariableRow& row) {
    note(snapshot, row.item.id());
    return true;
  });
}

void VariableLocks::note(const state::Snapshot& snapshot, std::string_view id) {
  const auto item = snapshot.item(tables::kVariables, id);
  const schema::VariableRecord record = item ? VariableRow{*item}.record() : schema::VariableRecord();
  if (record.lock_id().empty()) {
    held_.erase(std::string(id));
    return;
  }
  // A write of the holder's renews it: one that overtook the release has kept the lock.
  const Duration term(record.lock_ttl_ns() + record.lock_delay_ns());
  held_.insert_or_assign(std::string(id), Held{record.lock_id(), term, core_.loop.now() + term});
  core_.duties.wake(Duty::kVariableLocks);
}

bool VariableLocks::renew(std::string_view id) {
  const auto found = held_.find(id);
  if (found == held_.end() || found->second.lapsed) return false;
  found->second.until = core_.loop.now() + found->second.term;
  return true;
}

io::Task<endpoint::Outcome<>> VariableLocks::release(std::string id, std::string lock_id) {
  const auto found = held_.find(id);
  const bool due = found != held_.end() && found->second.until <= core_.loop.now();
  if (!due || found->second.lock_id != lock_id) co_return endpoint::Outcome<>();
  found->second.lapsed = true;

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto item = snapshot.item(tables::kVariables, id);
  if (!item || VariableRow{*item}.record().lock_id() != lock_id) {
    note(snapshot, id);
    co_return endpoint::Outcome<>();
  }

  ItemBatch batch;
  batch.add(without_lock({*item}));
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_, Proposer::Patience::kWait));
  std::ranges::replace(id, '\0', ' ');
  core_.log.info("a lock was not renewed, and is free again", {{"variable", id}});
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> VariableLocks::release_due(DutyPass& pass) {
  std::vector<std::pair<std::string, std::string>> due;
  for (const auto& [id, held] : held_) {
    if (held.until <= core_.loop.now()) due.emplace_back(id, held.lock_id);
  }

  for (auto& [id, lock_id] : due) {
    if (!pass.stop.stop_requested()) STEPPE_CO_TRY_VOID(co_await release(std::move(id), std::move(lock_id)));
  }

  for (const auto& [id, held] : held_) pass.again_at(held.until);
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
