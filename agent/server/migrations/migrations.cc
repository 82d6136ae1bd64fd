#include "agent/server/migrations/migrations.h"

#include "agent/server/core/item_batch.h"
#include "agent/server/migrations/deleted_settings.h"
#include "agent/server/migrations/unchosen_settings.h"
#include "agent/server/volumes/former_moves.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server::migrations {
namespace {

// Append only.
constexpr Migration kMigrations[] = {
    {1, "unchosen settings", keep_unchosen_settings, "before-migrations-1.snap"},
    {2, "trial restores", schedule_trial_restores, "before-migrations-1.snap"},
    {3, "project-verdicts=off", carry_project_verdicts, "before-migrations-1.snap"},
    {4, "rollout-rebalance=off", carry_rollout_rebalance, "before-migrations-1.snap"},
    {5, "moves without records", end_unrecorded_moves, "volumes-1/volume_move"},
};

constexpr std::string_view kMigrationsRow = "migrations";
constexpr int kMaxWritesPerEntry = 64;

schema::ItemWrite done_up_to(uint32_t version) {
  return tables::kClusterFacts.put(kMigrationsRow, std::to_string(version));
}

io::Task<endpoint::Outcome<>> run_one(Core& core, Migration migration) {
  Writes writes = migration.writes(core.store.snapshot());
  const size_t rows = writes.size();

  ItemBatch batch;
  for (schema::ItemWrite& write : writes) {
    if (batch.size() == kMaxWritesPerEntry) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
    batch.add(std::move(write));
  }
  batch.add(done_up_to(migration.version));
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));

  if (rows > 0) core.log.info("stored rows were migrated", {{"migration", migration.name}, {"rows", rows}});
  co_return endpoint::Outcome<>();
}

}  // namespace

std::span<const Migration> all() { return kMigrations; }

uint32_t last_done(const state::Snapshot& snapshot) {
  const std::string stored = tables::kClusterFacts.find(snapshot, kMigrationsRow).value_or("0");
  return static_cast<uint32_t>(parse_uint(stored).value_or(0));
}

schema::ItemWrite all_done() { return done_up_to(all().back().version); }

io::Task<endpoint::Outcome<>> run_pending(Core& core) {
  const uint32_t done = last_done(core.store.snapshot());
  for (const Migration& migration : all()) {
    if (migration.version > done) STEPPE_CO_TRY_VOID(co_await run_one(core, migration));
  }
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server::migrations
