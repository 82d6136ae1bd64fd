#include "agent/os/rollout/catch_up.h"

#include "agent/os/rollout/behind.h"
#include "agent/server/core/duty_list.h"
#include "agent/state/tables/tables.h"

namespace steppe::rollout {
namespace {

io::Task<endpoint::Outcome<>> start_due_catch_up(server::Core& core, Conductor& conductor, server::DutyPass& pass) {
  const state::Snapshot snapshot = core.store.snapshot();
  const uint64_t history_index = snapshot.item_index(tables::kRollouts);
  if (history_index == 0) co_return endpoint::Outcome<>();

  auto work = [&snapshot, now = core.loop.wall()] { return due_catch_up(snapshot, now); };
  std::optional<Selection> due = co_await io::run_blocking(core.loop, std::move(work));
  if (due && core.store.snapshot().item_index(tables::kRollouts) == history_index)
    STEPPE_CO_TRY_VOID(co_await conductor.start(*std::move(due), {.stop = pass.stop}));
  co_return endpoint::Outcome<>();
}

}  // namespace

io::Task<void> run_catch_ups(server::Core& core, Conductor& conductor, std::stop_token stop) {
  return core.duties.run(server::Duty::kCatchUp,
                         std::bind_front(start_due_catch_up, std::ref(core), std::ref(conductor)), std::move(stop));
}

}  // namespace steppe::rollout
