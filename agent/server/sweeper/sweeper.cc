#include "agent/server/sweeper/sweeper.h"

#include <algorithm>
#include <ranges>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr Duration kScanPeriod = std::chrono::minutes(1);
constexpr int kMaxErasuresPerEntry = 2000;
constexpr int kMaxSweepAttempts = 5;
constexpr size_t kMaxDamagedRowsLogged = 20;

// A row may have been rewritten since it was found, or its owner created again.
bool is_still_ended(Core& core, const FoundRow& row) {
  const state::Snapshot snapshot = core.store.snapshot();
  const std::optional<state::ItemView> item = snapshot.item(row.table->name, row.id);
  return item && item->modify_index() == row.index && has_ended(snapshot, *row.table, *item, core.loop.wall());
}

io::Task<Outcome<>> erase_ended(Core& core, std::vector<FoundRow> rows) {
  ItemBatch batch;
  for (const FoundRow& row : rows) {
    STEPPE_ASSERT(row.table->end.is_swept());
    if (is_still_ended(core, row)) batch.erase(row.table->name, row.id).if_index(row.index);
    if (batch.size() == kMaxErasuresPerEntry) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  }

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

io::Task<Outcome<>> erase_all_ended(Core& core, uint64_t settled) {
  auto find = [snapshot = core.store.snapshot(), settled, now = core.loop.wall()] {
    return ended_rows(snapshot, settled, now);
  };
  std::vector<FoundRow> rows = co_await io::run_blocking(core.loop, std::move(find));
  co_return co_await erase_ended(core, std::move(rows));
}

}  // namespace

// The duty may erase one of the same rows first, which fails the whole entry.
io::Task<Outcome<>> sweep_now(Core& core) {
  for (int attempt = 1;; ++attempt) {
    Outcome<> swept = co_await erase_all_ended(core, 0);
    if (swept.ok() || attempt == kMaxSweepAttempts || !core.leader) co_return swept;
  }
}

void Sweeper::lead() {
  scan_at_ = core_.loop.now();
  scanned_index_ = 0;
  core_.duties.start(Duty::kSweeper, std::bind_front(&Sweeper::sweep, this));
}

io::Task<Outcome<>> Sweeper::sweep(DutyPass& pass) {
  std::vector<FoundRow> rows;
  for (const state::JobName& job : pass.changes.jobs) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    std::ranges::move(rows_of_job(core_.store.snapshot(), job.key()), std::back_inserter(rows));
  }
  STEPPE_CO_TRY_VOID(co_await erase_ended(core_, std::move(rows)));

  if (scan_at_ <= core_.loop.now()) {
    STEPPE_CO_TRY_VOID(co_await scan());
    scan_at_ = core_.loop.now() + kScanPeriod;
  }
  pass.again_at(scan_at_);
  co_return Outcome<>();
}

io::Task<Outcome<>> Sweeper::scan() {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_ASSERT(scanned_index_ <= snapshot.index());
  if (snapshot.table_index(state::Table::kItems) == 0) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await erase_all_ended(core_, scanned_index_));

  auto check = [snapshot, checked = scanned_index_] { return damaged_rows(snapshot, checked); };
  std::vector<FoundRow> damaged = co_await io::run_blocking(core_.loop, std::move(check));
  for (FoundRow& row : damaged | std::views::take(kMaxDamagedRowsLogged)) {
    std::ranges::replace(row.id, '\0', ' ');
    core_.log.error("a stored row is damaged and is ignored: write it again, or restore a snapshot",
                    {{"table", row.table->name}, {"id", row.id}, {"damaged_rows", damaged.size()}});
  }

  scanned_index_ = snapshot.index();
  co_return Outcome<>();
}

}  // namespace steppe::server
