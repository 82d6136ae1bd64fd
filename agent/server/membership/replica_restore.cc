// A saved state takes the cluster's place: agent/state/restore.h has how.
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/membership/replica.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Outcome;

io::Task<Outcome<>> Replica::restore(schema::LogRestore command, io::Deadline deadline) {
  if (resting_) co_return endpoint::rpc_error("another restore is under way");
  // A server that stops neither leaves nor takes office any more, so the waits below end with it.
  std::stop_source waiting;
  const std::stop_callback with_caller(deadline.stop, [&waiting] { waiting.request_stop(); });
  const std::stop_callback with_server(scope_.token(), [&waiting] { waiting.request_stop(); });
  deadline.stop = waiting.get_token();

  // What the scheduler plans on the old state must not be written into the new one.
  resting_ = true;
  changed_.pulse();
  Result<> ended;
  while (at_work_ && ended.ok()) ended = co_await changed_.wait(deadline);
  Outcome<> done = ended.ok() ? Outcome<>() : Outcome<>(ended.error());
  if (done.ok()) {
    auto replaced = co_await server_->core().commands.request(schema::LOG_RESTORE, command);
    if (!replaced.ok()) done = replaced.error();
  }
  resting_ = false;
  changed_.pulse();
  // Whoever reads what was restored finds a leader; another server may be it by now.
  while (done.ok() && wanted_ && !at_work_) {
    if (!(co_await changed_.wait(deadline)).ok()) break;
  }
  co_return done;
}

io::Task<void> Replica::forget_slices() {
  constexpr int kAtOnce = 1000;
  const uint64_t now = snapshot().index();
  while (true) {
    ItemBatch batch;
    snapshot().each_item(tables::kRestoreSlices, {}, state::Order::kForward, [&](const state::ItemView& item) {
      if (item.create_index() > now) return true;
      batch.erase(tables::kRestoreSlices, item.id());
      return batch.size() < kAtOnce;
    });
    if (batch.empty()) co_return;
    const auto done = co_await batch.commit(server_->core());
    if (done.ok()) continue;
    parts_.logger.warn("temporary data of a restore could not be removed yet", {{"error", done.error()}});
    co_return;
  }
}

}  // namespace steppe::server
