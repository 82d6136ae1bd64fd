#include "agent/server/tenancy/variable_locks.h"

#include <algorithm>
#include <vector>

#include "agent/server/core/item_batch.h"

namespace steppe::server {
namespace {

constexpr Duration kReleaseAgain = std::chrono::seconds(1);

}  // namespace

schema::ItemWrite without_lock(const VariableRow& row) {
  schema::VariableRecord record = row.record();
  record.clear_lock_id();
  record.clear_lock_ttl_ns();
  record.clear_lock_delay_ns();
  schema::SealedItem sealed;
  (void)sealed.ParseFromString(row.item.value());
  sealed.set_shown(record.SerializeAsString());
  schema::ItemWrite write = item_put(kVariableItems, row.item.id(), sealed.SerializeAsString());
  write.set_expected_index(row.item.modify_index());
  return write;
}

void VariableLocks::restore(const state::Snapshot& snapshot) {
  held_.clear();
  each_variable(snapshot, {.space = "*"}, [&](const VariableRow& row) {
    note(snapshot, row.item.id());
    return true;
  });
}

void VariableLocks::note(const state::Snapshot& snapshot, std::string_view id) {
  const auto item = snapshot.item(kVariableItems, id);
  const schema::VariableRecord record = item ? VariableRow{*item}.record() : schema::VariableRecord();
  if (record.lock_id().empty()) {
    held_.erase(std::string(id));
    return;
  }
  // A write of the holder's renews it: one that overtook the release has kept the lock.
  const Duration term(record.lock_ttl_ns() + record.lock_delay_ns());
  held_.insert_or_assign(std::string(id), Held{record.lock_id(), term, core_.loop.now() + term});
  changed_.pulse();
}

bool VariableLocks::renew(std::string_view id) {
  const auto found = held_.find(id);
  if (found == held_.end() || found->second.lapsed) return false;
  found->second.until = core_.loop.now() + found->second.term;
  return true;
}

io::Task<void> VariableLocks::release(std::string id, std::string lock_id) {
  ItemBatch batch;
  {
    const auto found = held_.find(id);
    const bool due = found != held_.end() && found->second.until <= core_.loop.now();
    if (!due || found->second.lock_id != lock_id) co_return;
    found->second.lapsed = true;
    found->second.until = core_.loop.now() + kReleaseAgain;
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto item = snapshot.item(kVariableItems, id);
    if (!item || VariableRow{*item}.record().lock_id() != lock_id) co_return note(snapshot, id);
    batch.add(without_lock({*item}));
  }
  const auto done = co_await batch.commit(core_, Proposer::Patience::kWait);
  std::ranges::replace(id, '\0', ' ');
  if (done.ok()) core_.log.info("a lock was not renewed, and is free again", {{"variable", id}});
}

io::Task<void> VariableLocks::run(std::stop_token stop) {
  while (!stop.stop_requested()) {
    io::Deadline next{.stop = stop};
    std::vector<std::pair<std::string, std::string>> due;
    for (const auto& [id, held] : held_) {
      if (held.until <= core_.loop.now()) due.emplace_back(id, held.lock_id);
      next.at = std::min(next.at, held.until);
    }
    if (due.empty()) (void)co_await changed_.wait(next);
    for (auto& [id, lock_id] : due) {
      if (!stop.stop_requested()) co_await release(std::move(id), std::move(lock_id));
    }
  }
}

}  // namespace steppe::server
